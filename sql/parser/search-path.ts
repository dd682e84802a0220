/** The value of `search_path`. */

/** `"$user", public, "My Schema"` as names. */
export function parseSearchPath(text: string, user: string): readonly string[] {
  const names: string[] = [];
  for (const match of text.matchAll(/"((?:[^"]|"")*)"|([^\s,]+)/g)) {
    const name = match[1]?.replaceAll('""', '"') ?? (match[2] ?? '').toLowerCase();
    if (name !== '') names.push(name === '$user' ? user : name);
  }
  return names;
}
