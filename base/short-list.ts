/**
 * Operations on the lists of one request, which mostly have one or two items. V8 reserves room for 17 at the first
 * `push`, and for the result of every `filter`.
 */

/** Returns the list with a further item. The caller must use only the result, which may be the same array. */
export function appended<T>(list: T[], item: T): T[] {
  if (list.length === 0) return [item];
  if (list.length === 1) return [list[0] as T, item];
  if (list.length === 2) return [list[0] as T, list[1] as T, item];
  list.push(item);
  return list;
}

/** Like `filter`, but returns the list itself if all items are kept. */
export function filtered<T>(list: readonly T[], isKept: (item: T) => boolean): readonly T[] {
  let some: T[] | undefined;
  for (let i = 0; i < list.length; i++) {
    const item = list[i] as T;
    if (!isKept(item)) some ??= list.slice(0, i);
    else if (some !== undefined) some = appended(some, item);
  }
  return some ?? list;
}

/** Like `sort` by ascending keys, which allocates about a kilobyte even for a list that is already in order. */
export function sortByKey<T extends { readonly key: string }>(list: T[]): T[] {
  for (let i = 1; i < list.length; i++)
    if ((list[i] as T).key < (list[i - 1] as T).key)
      return list.sort((a, b) => (a.key < b.key ? -1 : 1));
  return list;
}
