// Serves the page as the exchange does: from its folder, with the headers that its design asks for.

import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { extname, join, normalize } from 'node:path';
import { fileURLToPath } from 'node:url';

const PAGE = fileURLToPath(new URL('../../../src/services/api/page/', import.meta.url));
/** @type {Record<string, string>} */
const TYPES = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript',
  '.css': 'text/css',
  '.svg': 'image/svg+xml',
};
const HEADERS = {
  'content-security-policy': "default-src 'self'",
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-embedder-policy': 'require-corp',
  'x-content-type-options': 'nosniff',
  'cache-control': 'no-cache',
};

/**
 * @typedef {import('node:http').RequestListener} RequestListener
 *
 * @param {RequestListener} [answer] answers requests below /v1/
 */
export async function servePage(answer = (_, response) => response.writeHead(404).end()) {
  const server = createServer(async (request, response) => {
    const { pathname } = new URL(request.url ?? '/', 'http://localhost');
    if (pathname.startsWith('/v1/')) return answer(request, response);
    const path = normalize(pathname === '/' ? '/index.html' : pathname);
    const body = await readFile(join(PAGE, path)).catch(() => null);
    if (!body) return response.writeHead(404, HEADERS).end();
    return response.writeHead(200, { ...HEADERS, 'content-type': TYPES[extname(path)] }).end(body);
  });
  await new Promise((resolve) => {
    server.listen(0, '127.0.0.1', () => resolve(null));
  });
  const { port } = /** @type {import('node:net').AddressInfo} */ (server.address());
  return {
    server,
    url: `http://127.0.0.1:${port}/`,
    close: () => {
      server.closeAllConnections();
      return new Promise((resolve) => {
        server.close(resolve);
      });
    },
  };
}
