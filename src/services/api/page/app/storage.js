// Settings that outlive the page. `localStorage` throws if the browser blocks it.

/** @param {string} name */
export function stored(name) {
  try {
    return localStorage.getItem(name);
  } catch {
    return null;
  }
}

/**
 * @param {string} name
 * @param {string} value
 */
export function store(name, value) {
  try {
    localStorage.setItem(name, value);
  } catch {
    // The setting then lasts only until the page is closed.
  }
}
