/**
 * The groupings of `npm run bench -- cost`. Each maps the key of a function (v8-counts.ts) to the name of its group.
 */
import path from 'node:path';

export const GROUPINGS = [
  { name: 'folder', groupOf: folderOf },
  { name: 'file', groupOf: (key: string): string => key.slice(0, key.indexOf(':')) },
  { name: 'function', groupOf: (key: string): string => key },
];

function folderOf(key: string): string {
  const folders = path.posix.dirname(key.slice(0, key.indexOf(':'))).split('/');
  return folders.slice(0, folders[0] === 'src' ? 3 : 2).join('/');
}
