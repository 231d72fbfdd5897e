// A reverse proxy on loopback that ends TLS, and names no scheme.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { request as send } from 'node:http';
import { createServer } from 'node:https';
import { connect } from 'node:net';

/** @import { IncomingMessage } from 'node:http' */

/** @param {string} name */
const read = (name) => readFileSync(new URL(`../../tls/${name}`, import.meta.url));

/** @param {IncomingMessage} request */
const headersOf = ({ headers, socket }) => ({
  ...headers,
  'x-forwarded-for': String(socket.remoteAddress),
});

/**
 * Returns the proxy's URL. It runs until the process ends.
 *
 * @param {string} upstream the server's address and port
 */
export async function startProxy(upstream) {
  const [host, port] = upstream.split(':');
  const server = createServer({ cert: read('certificate.pem'), key: read('key.pem') });
  server.on('request', (request, response) => {
    const options = { host, port, method: request.method, path: request.url };
    const forwarded = send({ ...options, headers: headersOf(request) }, (answer) => {
      answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers));
    });
    request.pipe(forwarded).on('error', () => response.destroy());
  });
  server.on('upgrade', (request, client) => {
    const lines = Object.entries(headersOf(request)).map(([name, value]) => `${name}: ${value}`);
    const socket = connect(Number(port), host);
    socket.write([`GET ${request.url} HTTP/1.1`, ...lines, '', ''].join('\r\n'));
    socket.on('error', () => client.destroy()).pipe(client);
    client.on('error', () => socket.destroy()).pipe(socket);
  });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return `https://127.0.0.1:${/** @type {import('node:net').AddressInfo} */ (server.address()).port}`;
}
