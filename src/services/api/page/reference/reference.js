// Renders the OpenAPI document: each operation with its parameters and responses, then the schemas.

/**
 * @typedef {{
 *   $ref?: string, type?: string | string[], description?: string, items?: Schema,
 *   enum?: string[], pattern?: string, minimum?: number, maximum?: number, maxLength?: number,
 *   required?: string[], properties?: Record<string, Schema>, allOf?: Schema[], oneOf?: Schema[],
 *   example?: unknown,
 * }} Schema
 * @typedef {{ schema: Schema }} Content
 * @typedef {{ description?: string, content?: Record<string, Content> }} Answer
 * @typedef {{
 *   name: string, in: string, required?: boolean, description?: string, schema: Schema,
 *   example?: unknown,
 * }} Parameter
 * @typedef {{
 *   tags: string[], summary: string, parameters?: Parameter[], security?: object[],
 *   requestBody?: { content: Record<string, Content> }, responses: Record<string, Answer>,
 * }} Operation
 * @typedef {{
 *   info: { description: string, version: string },
 *   tags: { name: string, description: string }[],
 *   paths: Record<string, Record<string, Operation>>,
 *   components: { schemas: Record<string, Schema> },
 * }} Api
 */

/**
 * Creates an element. Strings become text nodes and are never parsed as HTML.
 *
 * @param {string} name
 * @param {(Node | string)[]} children
 */
function element(name, ...children) {
  const made = document.createElement(name);
  made.append(...children);
  return made;
}

/**
 * @param {string} target
 * @param {Node | string} text
 */
function link(target, text) {
  const made = /** @type {HTMLAnchorElement} */ (element('a', text));
  made.href = `#${target}`;
  return made;
}

/**
 * A description, whose names in backticks become code.
 *
 * @param {string} text
 */
const words = (text) =>
  text.split('`').map((part, place) => (place % 2 === 0 ? part : element('code', part)));

/** @param {unknown} example */
const textOf = (example) => (typeof example === 'string' ? example : JSON.stringify(example));

/** @param {string} reference to an object */
const nameOf = (reference) => reference.split('/').pop() ?? '';

/**
 * A schema's type, with links to the schemas that it references.
 *
 * @param {Schema} schema
 * @returns {(Node | string)[]}
 */
function kind(schema) {
  if (schema.$ref) return [link(nameOf(schema.$ref), nameOf(schema.$ref))];
  const either = schema.oneOf?.filter((one) => one.type !== 'null');
  if (either) return either.flatMap((one, place) => (place ? [' or ', ...kind(one)] : kind(one)));
  const types = [schema.type ?? 'anything'].flat();
  const type = types.find((one) => one !== 'null') ?? 'anything';
  if (type === 'array' && schema.items) return ['array of ', ...kind(schema.items)];
  if (schema.enum) return [schema.enum.join(', ')];
  return [type];
}

/**
 * A table of names and their descriptions.
 *
 * @param {string} title
 * @param {[name: string, facts: (Node | string)[]][]} rows
 */
function table(title, rows) {
  const head = element('tr', element('th', title), element('th', 'Meaning'));
  const body = rows.map(([name, facts]) =>
    element('tr', element('td', element('code', name)), element('td', ...facts)),
  );
  return element('table', element('thead', head), element('tbody', ...body));
}

/**
 * @param {Schema} schema
 * @param {boolean} isRequired
 * @param {string} [description]
 * @param {unknown} [example]
 */
function about(schema, isRequired, description = schema.description, example = undefined) {
  const optional = isRequired ? '' : ', optional';
  const sample = schema.example ?? example;
  return [
    ...kind(schema),
    `${optional}${description ? ': ' : ''}`,
    ...words(description ?? ''),
    ...(sample === undefined
      ? []
      : [element('small', 'Example: ', element('code', textOf(sample)))]),
  ];
}

/**
 * The fields of an object, also of those that it includes.
 *
 * @param {Schema} schema
 * @param {Api['components']['schemas']} schemas
 * @returns {[string, (Node | string)[]][]}
 */
function fields(schema, schemas) {
  const included = schema.$ref ? schemas[nameOf(schema.$ref)] : schema;
  const parts = included.allOf?.flatMap((part) => fields(part, schemas)) ?? [];
  const own = Object.entries(included.properties ?? {});
  return [
    ...parts,
    ...own.map(
      /** @returns {[string, (Node | string)[]]} */
      ([name, field]) => [name, about(field, included.required?.includes(name) ?? false)],
    ),
  ];
}

/**
 * Rows for an operation's responses. Statuses without a description share one row.
 *
 * @param {[string, Answer][]} responses
 */
function answers(responses) {
  /** @type {[string, (Node | string)[]][]} */
  const rows = [];
  /** @type {string[]} */
  const others = [];
  for (const [status, { description, content }] of responses) {
    const schema = content?.['application/json'].schema;
    const isPlain = !description && schema?.$ref?.endsWith('/Problem');
    if (isPlain) others.push(status);
    else rows.push([status, about(schema ?? { type: 'nothing' }, true, description)]);
  }
  if (others.length > 0) rows.push([others.join(', '), [link('Problem', 'Problem')]]);
  return rows;
}

/** @type {Record<string, string>} */
const SCHEMES = {
  key: 'a signature',
  session: 'a session cookie',
  application: "the application's secret in the header X-APPLICATION-SECRET",
};

/** @param {object[]} security alternatives, each with the name of one scheme */
function credentials(security) {
  const names = security.flatMap(Object.keys);
  const text = names.map((name) => SCHEMES[name] ?? name).join(' or ');
  return [names.includes('application') ? text : link('authentication', text)];
}

/**
 * @param {string} method
 * @param {string} path
 * @param {Operation} operation
 */
function request(method, path, operation) {
  const shown = element('article', element('h3', element('code', `${method} ${path}`)));
  shown.id = anchor(method, path);
  shown.append(element('p', ...words(operation.summary)));
  if (operation.security) {
    shown.append(element('p', 'Needs ', ...credentials(operation.security), '.'));
  }
  const parameters = operation.parameters ?? [];
  if (parameters.length > 0) {
    /** @type {[string, (Node | string)[]][]} */
    const rows = parameters.map(({ name, required, schema, description, example }) => [
      name,
      about(schema, required ?? false, description, example),
    ]);
    shown.append(table('Parameter', rows));
  }
  const body = operation.requestBody?.content['application/json'].schema;
  if (body) shown.append(element('p', 'The body is a ', ...kind(body), '.'));
  shown.append(table('Answer', answers(Object.entries(operation.responses))));
  return shown;
}

/**
 * @param {string} method
 * @param {string} path
 */
const anchor = (method, path) => `${method}${path}`.replace(/[^A-Za-z0-9]+/g, '-').toLowerCase();

/** @param {Api} api */
function show(api) {
  const requests = Object.entries(api.paths).flatMap(([path, operations]) =>
    Object.entries(operations).map(([method, operation]) => ({
      method: method.toUpperCase(),
      path,
      operation,
    })),
  );
  const main = document.getElementById('reference');
  document.getElementById('about')?.replaceChildren(api.info.description);
  for (const { name, description } of api.tags) {
    const own = requests.filter(({ operation }) => operation.tags.includes(name));
    const list = own.map(({ method, path }) =>
      element('li', link(anchor(method, path), element('code', `${method} ${path}`))),
    );
    const title = element('h2', name.charAt(0).toUpperCase() + name.slice(1));
    const section = element(
      'section',
      title,
      element('p', ...words(description)),
      element('ul', ...list),
    );
    section.id = name;
    section.append(...own.map(({ method, path, operation }) => request(method, path, operation)));
    main?.append(section);
  }
  const { schemas } = api.components;
  const objects = element('section', element('h2', 'Objects'));
  for (const [name, schema] of Object.entries(schemas)) {
    const shown = element('article', element('h3', element('code', name)));
    shown.id = name;
    const rows = fields(schema, schemas);
    if (schema.description) shown.append(element('p', ...words(schema.description)));
    shown.append(rows.length > 0 ? table('Field', rows) : element('p', ...kind(schema)));
    objects.append(shown);
  }
  objects.id = 'objects';
  main?.append(objects);
  const chapters = [...document.querySelectorAll('section')].map(({ id, firstElementChild }) =>
    element('li', link(id, firstElementChild?.textContent ?? id)),
  );
  document.getElementById('contents')?.append(...chapters);
  // The element that the URL's fragment names exists only now.
  if (location.hash) document.getElementById(location.hash.slice(1))?.scrollIntoView();
}

const api = await fetch('openapi.json')
  .then((answer) => answer.json())
  .catch(() => null);
if (api?.paths) {
  show(api);
} else {
  const text = 'The list of endpoints could not be loaded. Reload this page.';
  document.getElementById('about')?.replaceChildren(text);
}

export {};
