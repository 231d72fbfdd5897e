// Reads the products that other panels ask the model for. The stream has the names of only the most
// traded instruments, and no corporate actions.

/** @import { Product } from '../../messages' */

const REFRESH_MS = 60_000;
/** Requests a second: a tenth of an account's default rate. */
const REQUESTS_MAX = 10;

/** @type {import('./panel').Mount} */
export function mountProducts(model, actions) {
  /** When each symbol was last asked for. @type {Map<string, number>} */
  const asked = new Map();

  return {
    shows: ['stats'],
    draw() {
      if (model.link !== 'live' || model.isDemo) return;
      const old = performance.now() - REFRESH_MS;
      const due = [...model.wanted].filter((symbol) => (asked.get(symbol) ?? old) <= old);
      model.wanted = new Set(due.slice(REQUESTS_MAX));
      due.slice(0, REQUESTS_MAX).forEach(read);
    },
  };

  /** @param {string} symbol */
  async function read(symbol) {
    asked.set(symbol, performance.now());
    // A short symbol is a part of many others, so the page begins just before it.
    const after = symbol.replace(/.$/, (last) => `${String.fromCharCode(last.charCodeAt(0) - 1)}~`);
    const query = new URLSearchParams({ query: symbol, after, limit: '1' });
    try {
      /** @type {{ products: Product[] }} */
      const { products } = await actions.call('GET', `/v1/products?${query}`);
      model.setProduct(
        symbol,
        products.find((product) => product.symbol === symbol),
      );
    } catch {
      asked.delete(symbol);
      model.wanted.add(symbol);
    }
  }
}
