/**
 * Verifies the backups at a location: every checksum, and the continuity of every chain. A deep verification also
 * decrypts and decodes all blocks, and checks that each full backup plus the following segments gives the next full
 * backup. That tests the change feed against an independent scan.
 */
import { createHash } from 'node:crypto';
import { must } from '../../base/assert.ts';
import type { VerifyOptions, VerifyResult } from '../../base/kv/backups.ts';
import { indexPrefixOf } from '../../base/kv/keyspace.ts';
import type { PackedRows } from '../../base/packed-rows.ts';
import type { Key } from '../../base/span.ts';
import { KEY_MAX, KEY_MIN, formatKey, prefixEnd, spanContains } from '../../base/span.ts';
import type { Archive } from './archive.ts';
import { DamagedFile, noBackup } from './archive.ts';
import type { Block } from './block-reader.ts';
import {
  checkFile,
  sizeOfFile,
  damagedBlock,
  expand,
  readList,
  rowsOfBlock,
  versionsOfBlock,
} from './block-reader.ts';
import type { Chain, ListedFull } from './chains.ts';
import { hasExpired, listChains, segmentFile } from './chains.ts';
import type { FileEntry, Manifest, ManifestFile } from './manifest.ts';
import { ManifestReader, notEncrypted, notLikeChain } from './manifest.ts';
import { forEachAtOnce, prefetch } from './prefetch.ts';
import type { RestorePoint } from './restore-point.ts';
import { Snapshot, notConsecutive } from './snapshot.ts';
import type { OwnChains } from './stored-settings.ts';
import { checkPlaintext } from './stored-settings.ts';
import { threshold } from '../../base/thresholds.ts';

/** The location is listed again after about this many damaged files, to see whether they have expired. */
const SUSPECTS_MAX = threshold('verify.SUSPECTS_MAX', 1000, 1);
const DROPPED_INDEX_BYTES = 100;

export interface Verification extends Pick<VerifyOptions, 'isDeep' | 'key' | 'onWarning'> {
  readonly own?: OwnChains;
  /** Called once for each file that is damaged or missing. */
  readonly onDamage: (error: DamagedFile) => void;
  /**
   * Returns the prefix of the index that a key marks as dropped, if it is such a key. A dropped index is purged without
   * deletions, so it is not compared.
   */
  readonly droppedIndexOf: (key: Key) => Key | undefined;
}

/**
 * Throws if a key, the format or the store prevents the verification. If a key is named, every backup must be
 * encrypted, as for a restore.
 */
export async function verifyArchive(
  archive: Archive,
  listed: readonly Chain[],
  options: Verification,
): Promise<VerifyResult> {
  const chains = listed.filter(({ isEstablished }) => isEstablished);
  if (chains.length === 0) throw noBackup(archive);
  const verifier = new Verifier(archive, options);
  for (const chain of chains) await verifier.checkChain(chain);
  await verifier.reportSuspects();
  const { key, onWarning, own = new Map() } = options;
  const { plain } = verifier;
  const newest = plain.at(-1);
  if (key !== undefined && newest !== undefined) throw notEncrypted(archive, key, newest.manifest);
  await checkPlaintext(archive, listed, plain, { own, onWarning });
  return verifier.result;
}

class Verifier {
  readonly result = { fulls: 0, segments: 0, files: 0, sizeBytes: 0, comparedFulls: 0 };
  /** The newest point and the first manifest of each unencrypted chain. */
  readonly plain: (RestorePoint & { readonly manifest: string })[] = [];
  readonly #archive: Archive;
  readonly #options: Verification;
  readonly #manifests: ManifestReader;
  /** The dropped indexes of the current chain. */
  readonly #dropped = new Set<Key>();
  /** Damaged or missing files that have not been reported yet. */
  readonly #suspects: DamagedFile[] = [];
  #damageCount = 0;
  #hasListedAgain = false;
  /** The first readable manifest of the current chain. The others must have the same key. */
  #first: Manifest | undefined;

  constructor(archive: Archive, options: Verification) {
    this.#archive = archive;
    this.#options = options;
    this.#manifests = new ManifestReader(archive, options.key);
  }

  async checkChain(chain: Chain): Promise<void> {
    const damageBefore = this.#damageCount;
    this.#dropped.clear();
    this.#first = undefined;
    const reported = new Set<string>();
    for (const { error } of chain.gaps) {
      this.#report(error);
      if (error instanceof DamagedFile) reported.add(error.file);
    }
    for (const full of chain.fulls) await this.#checkFiles(await this.#read(full));
    const segments = prefetch(chain.segments, async (segment) => {
      const file = segmentFile(chain.name, segment);
      return { segment, manifest: reported.has(file.name) ? undefined : await this.#read(file) };
    });
    let end: { readonly number: number; readonly ts: number } | undefined;
    for await (const { segment, manifest } of segments) {
      if (manifest !== undefined && end?.number === segment.number && end.ts !== manifest.from)
        this.#report(notConsecutive(this.#archive, manifest.name));
      end = manifest && { number: segment.number + 1, ts: manifest.to };
      await this.#checkFiles(manifest);
    }
    const first = this.#first as Manifest | undefined;
    if (first !== undefined && first.key === undefined)
      this.plain.push({ chain, ts: chain.newestTs, manifest: first.name });
    this.result.fulls += chain.fulls.length;
    this.result.segments += chain.segments.length;
    if (!this.#options.isDeep || this.#damageCount > damageBefore) return;
    for (const [i, next] of chain.fulls.slice(1).entries()) {
      const full = must(chain.fulls[i]);
      if (chain.intervals.some(({ from, to }) => from <= full.ts && next.ts <= to))
        await this.#compare(chain, full, next).catch(this.#report);
    }
  }

  /** Leaves out the files that have expired since the verification began, because a running job removes those. */
  async reportSuspects(): Promise<void> {
    if (this.#suspects.length === 0) return;
    const suspects = this.#suspects.splice(0);
    // Each of these listings replaces the previous one, so only the first is counted.
    const reserve = this.#hasListedAgain ? undefined : this.#archive.reserve;
    this.#hasListedAgain = true;
    const chains = await listChains({ ...this.#archive, reserve });
    for (const error of suspects)
      if (!hasExpired(error.file, chains)) this.#options.onDamage(error);
  }

  readonly #report = (error: unknown): undefined => {
    if (!(error instanceof DamagedFile)) throw error;
    this.#damageCount++;
    this.#suspects.push(error);
    return undefined;
  };

  #read(file: ManifestFile): Promise<Manifest | undefined> {
    this.result.files++;
    this.result.sizeBytes += file.sizeBytes ?? 0;
    return this.#manifests.read(file).catch(this.#report);
  }

  async #checkFiles(manifest: Manifest | undefined): Promise<void> {
    if (this.#suspects.length >= SUSPECTS_MAX.value) await this.reportSuspects();
    if (manifest === undefined) return;
    const first = (this.#first ??= manifest);
    if (manifest.key?.name !== first.key?.name)
      this.#report(notLikeChain(this.#archive, manifest.name));
    const checkAll = (files: readonly FileEntry[]): Promise<void> =>
      forEachAtOnce(
        files,
        (file) => this.#checkFile(manifest, file).catch(this.#report),
        sizeOfFile,
      );
    for (const list of manifest.lists) {
      const files = this.#checkFile(manifest, list, true).then(() =>
        readList(this.#archive, manifest, list),
      );
      await checkAll((await files.catch(this.#report)) ?? []);
      if (this.#suspects.length >= SUSPECTS_MAX.value) await this.reportSuspects();
    }
    await checkAll(manifest.files);
  }

  #checkFile(manifest: Manifest, file: FileEntry, isList = false): Promise<void> {
    const archive = this.#archive;
    this.result.files++;
    this.result.sizeBytes += sizeOfFile(file);
    return checkFile(archive, manifest, file, async (block, stored) => {
      if (this.#options.isDeep && !isList)
        this.#checkBlock(manifest, block, await expand(archive, block, stored));
    });
  }

  #checkBlock({ from, to }: Manifest, block: Block, bytes: Buffer): void {
    const archive = this.#archive;
    let previous = KEY_MIN;
    const checkKey = (key: Key): void => {
      if (key < previous || !spanContains(block, key))
        throw damagedBlock(archive, block, 'keys out of order');
      previous = key;
      const dropped = this.#options.droppedIndexOf(key);
      if (dropped === undefined || this.#dropped.has(dropped)) return;
      archive.reserve?.(DROPPED_INDEX_BYTES);
      this.#dropped.add(dropped);
    };
    if (from === to) {
      const rows = rowsOfBlock(archive, block, bytes);
      for (let row = 0; row < rows.count; row++) checkKey(rows.key(row));
      return;
    }
    for (const { key, ts } of versionsOfBlock(archive, block, bytes)) {
      checkKey(key);
      if (ts <= from || ts > to)
        throw damagedBlock(archive, block, 'a version outside the interval');
    }
  }

  async #compare(chain: Chain, full: ListedFull, next: ListedFull): Promise<void> {
    const open = async (base: ListedFull): Promise<AsyncGenerator<Fingerprint, void>> => {
      const key = this.#first?.key && this.#options.key;
      const snapshot = await Snapshot.open(this.#archive, { chain, ts: next.ts }, key, [base]);
      return fingerprintsOf(snapshot.read([{ start: KEY_MIN, end: KEY_MAX }]), this.#dropped);
    };
    const [replayed, scanned] = [await open(full), await open(next)];
    try {
      for (;;) {
        const [a, b] = [(await replayed.next()).value, (await scanned.next()).value];
        if (a === undefined && b === undefined) break;
        if (a?.prefix === b?.prefix && a?.hash === b?.hash) continue;
        const prefix = formatKey([a?.prefix ?? KEY_MAX, b?.prefix ?? KEY_MAX].sort()[0] ?? KEY_MAX);
        const problem = `differs from "${full.name}" plus the segments between them, in the keys with prefix ${prefix}`;
        throw new DamagedFile(this.#archive, next.name, problem);
      }
      this.result.comparedFulls++;
    } finally {
      await replayed.return();
      await scanned.return();
    }
  }
}

interface Fingerprint {
  readonly prefix: Key;
  readonly hash: string;
}

/** Yields a hash of each index and of the catalog. It does not depend on how the rows are divided into batches. */
async function* fingerprintsOf(
  batches: AsyncIterable<PackedRows>,
  dropped: ReadonlySet<Key>,
): AsyncGenerator<Fingerprint, void> {
  let open: IndexHash | undefined;
  for await (const rows of batches) {
    for (let from = 0, to = 0; from < rows.count; from = to) {
      const key = rows.key(from);
      const prefix = indexPrefixOf(key) ?? (key.slice(0, 1) as Key);
      to = Math.max(from + 1, rows.firstFrom(prefixEnd(prefix)));
      if (dropped.has(prefix)) continue;
      if (open !== undefined && open.prefix !== prefix) yield open.finish();
      if (open?.prefix !== prefix) open = new IndexHash(prefix);
      open.add(rows, from, to);
    }
  }
  if (open !== undefined) yield open.finish();
}

class IndexHash {
  readonly prefix: Key;
  readonly #lengths = createHash('sha256');
  readonly #keys = createHash('sha256');
  readonly #values = createHash('sha256');

  constructor(prefix: Key) {
    this.prefix = prefix;
  }

  add({ keys, values, keyStarts, valueStarts }: PackedRows, from: number, to: number): void {
    const lengths = new Uint32Array(2 * (to - from));
    for (let row = from, at = 0; row < to; row++) {
      lengths[at++] = (keyStarts[row + 1] ?? 0) - (keyStarts[row] ?? 0);
      lengths[at++] = (valueStarts[row + 1] ?? 0) - (valueStarts[row] ?? 0);
    }
    this.#lengths.update(lengths);
    this.#keys.update(keys.slice(keyStarts[from], keyStarts[to]), 'latin1');
    this.#values.update(values.subarray(valueStarts[from], valueStarts[to]));
  }

  finish(): Fingerprint {
    const hashes = [this.#lengths, this.#keys, this.#values].map((each) => each.digest('hex'));
    return { prefix: this.prefix, hash: hashes.join('') };
  }
}
