/** Parses the value of the `search_path` setting. */
import { splitNames } from './name-lists.ts';

/** Splits a value such as `"$user", public, "My Schema"` into schema names, and replaces `$user` with `user`. */
export function parseSearchPath(text: string, user: string): readonly string[] {
  const names = splitNames(text, ',') ?? [];
  return names.filter((name) => name !== '').map((name) => (name === '$user' ? user : name));
}
