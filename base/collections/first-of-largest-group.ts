/**
 * Chooses which waiting connection to drop under overload. It groups the items by key, such as the client address, and
 * returns the first item of the largest group. A client that floods the server thus evicts its own connections.
 */
export function firstOfLargestGroup<T>(
  items: Iterable<T>,
  keyOf: (item: T) => string | undefined,
): T | undefined {
  const groups = new Map<string | undefined, { readonly first: T; count: number }>();
  for (const item of items) {
    const group = groups.get(keyOf(item));
    if (group === undefined) groups.set(keyOf(item), { first: item, count: 1 });
    else group.count++;
  }
  let most: { readonly first: T; readonly count: number } | undefined;
  for (const group of groups.values()) {
    if (most === undefined || group.count > most.count) most = group;
  }
  return most?.first;
}
