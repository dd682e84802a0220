/** The browser's storage for this page. */

/** Returns `localStorage`, or undefined if the browser blocks storage, in which case accessing it throws. */
export function storage(): Storage | undefined {
  try {
    return localStorage;
  } catch {
    return undefined;
  }
}
