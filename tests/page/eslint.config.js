import js from '@eslint/js';
import globals from 'globals';

/** For the page and its checks. Types are checked by tsc, the format by prettier. */
const rules = {
  ...js.configs.recommended.rules,
  curly: ['error', 'multi-line'],
  eqeqeq: ['error', 'always', { null: 'ignore' }],
  'max-len': ['error', { code: 100, ignoreStrings: true, ignoreTemplateLiterals: true }],
  'max-lines': ['error', 400],
  'no-shadow': 'error',
  'no-var': 'error',
  'object-shorthand': 'error',
  'prefer-const': 'error',
  'prefer-template': 'error',
};

export default [
  { ignores: ['**/node_modules/'] },
  {
    files: ['src/services/api/page/**/*.js'],
    languageOptions: { globals: globals.browser },
    rules,
  },
  {
    files: ['tests/page/**/*.js'],
    languageOptions: { globals: { ...globals.node, ...globals.browser } },
    rules,
  },
];
