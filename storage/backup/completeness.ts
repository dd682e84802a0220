/**
 * Checks that the data files of full backups and segments exist and have the right size. It compares a listing with the
 * sizes in the manifests' headers, so it reads no data and needs no key.
 */
import type { Archive } from './archive.ts';
import { DamagedFile } from './archive.ts';
import type { ManifestFile } from './manifest.ts';
import { readHeader } from './manifest.ts';
import { DATA, dataPrefix, parseDataName } from './names.ts';
import { forEachAtOnce } from './prefetch.ts';

/** The estimated memory for each manifest that is checked. */
const ENTRY_BYTES = 400;

/** Returns the problem of each of the chain's manifests that is damaged or lacks data, by the manifest's name. */
export async function findIncomplete(
  archive: Archive,
  chain: string,
  files: readonly ManifestFile[],
): Promise<Map<string, DamagedFile>> {
  archive.reserve?.(files.length * ENTRY_BYTES);
  const problems = new Map<string, DamagedFile>();
  const sizes = new Map<string, { attempt: string; expected: number; found: number }>();
  await forEachAtOnce(files, async (file) => {
    try {
      const { attempt, sizeBytes } = await readHeader(archive, file);
      if (sizeBytes > 0) sizes.set(file.name, { attempt, expected: sizeBytes, found: 0 });
    } catch (error) {
      if (!(error instanceof DamagedFile)) throw error;
      problems.set(file.name, error);
    }
  });
  if (sizes.size === 0) return problems;
  for await (const { name, sizeBytes } of archive.store.list(`${DATA}${chain}/`, archive.signal)) {
    const file = parseDataName(name);
    const size = file && sizes.get(file.manifest);
    if (size !== undefined && size.attempt === file?.attempt) size.found += sizeBytes;
  }
  for (const [name, { attempt, expected, found }] of sizes) {
    if (found === expected) continue;
    const problem = `needs ${expected} bytes in the files "${dataPrefix(name, attempt)}*", which have ${found}`;
    problems.set(name, new DamagedFile(archive, name, problem));
  }
  return problems;
}
