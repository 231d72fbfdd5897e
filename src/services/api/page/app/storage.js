// What outlives the page. `localStorage` throws if the browser blocks it.

const OWNER = 'owner';

let isForgotten = false;
/** The account whose data this page has read from the storage; null if nobody's. */
let owner = stored(OWNER);

/** A tab that still shows the previous account must not write into the storage of the next. */
const mayStore = () => !isForgotten && (owner === null || owner === stored(OWNER));

/**
 * Gives the storage to an account, and removes what another one has left.
 *
 * @param {number} account
 * @returns {boolean} whether this page has read the data of another account
 */
export function claim(account) {
  const next = String(account);
  if (owner === next) return false;
  const hasOthers = owner !== null;
  if (hasOthers) clear(() => sessionStorage);
  if ((stored(OWNER) ?? next) !== next) clear(() => localStorage);
  owner = null;
  store(OWNER, next);
  owner = next;
  return hasOthers;
}

/** @param {string} name */
export function stored(name) {
  try {
    return localStorage.getItem(name);
  } catch {
    return null;
  }
}

/**
 * @param {string} name of a list that was stored as JSON
 * @returns {any[]}
 */
export function storedList(name) {
  try {
    return [...JSON.parse(stored(name) ?? '[]')];
  } catch {
    return [];
  }
}

/**
 * @param {string} name
 * @param {string} value
 */
export function store(name, value) {
  try {
    if (mayStore()) localStorage.setItem(name, value);
  } catch {
    // The setting then lasts only until the page is closed.
  }
}

/** @param {string} name of a value that only this tab has, also after a reload */
export function storedInTab(name) {
  try {
    return sessionStorage.getItem(name);
  } catch {
    return null;
  }
}

/**
 * @param {string} name
 * @param {string} value
 */
export function storeInTab(name, value) {
  try {
    if (!isForgotten) sessionStorage.setItem(name, value);
  } catch {
    // A reload then loses the value.
  }
}

/** @param {string} name */
export function unstore(name) {
  try {
    localStorage.removeItem(name);
  } catch {
    // Then it was not stored either.
  }
}

/** Removes everything, and stores nothing more until the page is loaded again. */
export function forget() {
  isForgotten = true;
  clear(() => localStorage);
  clear(() => sessionStorage);
}

/** @param {() => Storage} storage */
function clear(storage) {
  try {
    storage().clear();
  } catch {
    // Then nothing was stored either.
  }
}
