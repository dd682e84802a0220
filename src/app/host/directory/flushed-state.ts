/**
 * Protects a LevelDB directory from power cuts where LevelDB's syncs leave data in the drive's cache (platform.ts). A
 * compaction there can lose its output after it has deleted its input, and LevelDB has no hook between the two.
 *
 * The subdirectory `flushed` is therefore a second LevelDB database. It has hard links to the table and log files, and
 * a copy of the manifest. Invariant: its files have been flushed, and contain every synced batch that has resolved. A
 * link is removed only after its replacement has been flushed, so the drive cannot reuse the blocks of an input
 * earlier. If a power cut has damaged the directory, the next start returns to the flushed manifest.
 */
import fs from 'node:fs';
import path from 'node:path';
import { must } from '../../../../base/assert.ts';
import { EngineError } from '../../../../storage/engine/engine.ts';
import { LevelFiles } from '../../../../storage/engine/level-files.ts';
import type { TableVersion } from '../../../../storage/engine/live-tables.ts';
import { CURRENT, LiveTables } from '../../../../storage/engine/live-tables.ts';
import type { Logger } from '../../../../base/env/env.ts';
import { syncDirectory } from '../../../../base/env/node/disk/directory-sync.ts';
import { NodeDisk } from '../../../../base/env/node/disk/node-disk.ts';
import { nodeScheduler } from '../../../../base/env/node/node-scheduler.ts';
import { platform } from '../../../../base/env/node/platform.ts';

export const FLUSHED_DIR = 'flushed';
const TABLE_OR_LOG = /^\d+\.(ldb|log)$/;
const NO_HARD_LINKS: readonly unknown[] = ['ENOTSUP', 'EPERM', 'ENOSYS'];
/** The space of a compaction's input is freed within this time. */
const REFRESH_MS = 1000;

/** The files that make up the database at one moment. */
interface Version {
  readonly live: TableVersion;
  /** The logs and the tables. */
  readonly files: readonly string[];
}

export class FlushedState {
  readonly #dir: string;
  readonly #copyDir: string;
  readonly #state: NodeDisk;
  readonly #live: LiveTables;
  readonly #log: Pick<Logger, 'warn'>;
  /** Undefined where no copy is needed or possible. */
  #copy: NodeDisk | undefined;
  #flushed: Version | undefined;
  /** The files whose links are known to be current. */
  readonly #linked = new Set<string>();
  /** The last refresh. After a failure it stays rejected, because a failed sync must not be repeated. */
  #refreshed: Promise<void> = Promise.resolve();
  #timer: NodeJS.Timeout | undefined;

  constructor(dir: string, log: Pick<Logger, 'warn'>) {
    this.#dir = dir;
    this.#copyDir = path.join(dir, FLUSHED_DIR);
    this.#state = NodeDisk.inBackground(dir);
    this.#live = new LiveTables(this.#state);
    this.#log = log;
  }

  /**
   * Verifies the directory, and undoes the effects of a power cut. Rejects with `engine_corrupt` if damage remains.
   * Call it before LevelDB opens the directory, which is itself a compaction.
   */
  async prepare(): Promise<void> {
    const names = fs.existsSync(this.#copyDir) ? fs.readdirSync(this.#copyDir) : [];
    // LevelDB would not notice a missing log. It ignores and deletes the files that its manifest no longer needs.
    for (const name of names.filter((each) => TABLE_OR_LOG.test(each))) {
      const file = path.join(this.#dir, name);
      if (!fs.existsSync(file)) linkOrCopy(path.join(this.#copyDir, name), file);
    }
    await this.#check(names).catch(async (error: unknown) => {
      if (!(error instanceof EngineError && names.includes(CURRENT))) throw error;
      await this.#restoreManifest(error);
    });
    if (platform().hasDurableLevelSync) {
      if (names.length > 0) await syncDirectory({ directory: this.#dir });
      fs.rmSync(this.#copyDir, { recursive: true, force: true });
      return;
    }
    this.#copy = NodeDisk.inBackground(this.#copyDir);
    await syncDirectory({ directory: this.#dir });
    await this.#refresh(false);
  }

  /** A manifest that has lost its last records is valid, but may name a log that has been deleted since. */
  async #check(copied: readonly string[]): Promise<void> {
    await check(this.#state);
    const live = copied.includes(CURRENT) ? await new LiveTables(this.#state).read() : undefined;
    if (live === undefined || !copied.includes(live.manifest)) return;
    const own = fs.readFileSync(path.join(this.#dir, live.manifest));
    const flushed = fs.readFileSync(path.join(this.#copyDir, live.manifest));
    if (flushed.length > own.length && own.equals(flushed.subarray(0, own.length)))
      throw new EngineError('engine_corrupt', 'state is damaged: its manifest has lost records');
  }

  async #restoreManifest(damage: EngineError): Promise<void> {
    const copy = NodeDisk.inBackground(this.#copyDir);
    // Damage that the copy shares has another cause. The directory then stays as it is.
    const version = await check(copy).then(
      () => versionIn(copy, new LiveTables(copy)),
      () => undefined,
    );
    if (version === undefined) throw damage;
    await install(copy, this.#state, version.live);
    // LevelDB may use their numbers again, and would then overwrite a file that has other links.
    for (const name of await this.#state.list())
      if (name.endsWith('.ldb') && !version.files.includes(name))
        fs.rmSync(path.join(this.#dir, name));
    await check(this.#state);
    this.#log.warn({ damage: damage.message }, 'node: undid a compaction that was not flushed');
  }

  /** Call this after each synced batch. The batch is durable when it resolves. */
  async afterSync(): Promise<void> {
    if (!platform().hasDurableLevelSync) await this.#refresh(true);
  }

  /** Follows the compactions that no batch follows, until `stop` is called. */
  start(onError: (error: unknown) => void): void {
    if (this.#copy === undefined) return;
    this.#timer = setTimeout(() => {
      this.#refresh(false).then(() => this.#timer && this.start(onError), onError);
    }, REFRESH_MS).unref();
  }

  async stop(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    await this.#refreshed;
  }

  #refresh(mustFlush: boolean): Promise<void> {
    this.#refreshed = this.#refreshed.then(async () => {
      const copy = this.#copy;
      const version = copy && (await this.#linkVersion());
      if (copy !== undefined && version !== undefined && version !== this.#flushed) {
        await this.#advance(copy, version);
      } else if (mustFlush) await syncDirectory({ directory: this.#dir });
    });
    return this.#refreshed;
  }

  async #advance(copy: NodeDisk, version: Version): Promise<void> {
    // This also flushes the drive's whole cache, and so the contents of the linked files.
    await syncDirectory({ directory: this.#copyDir });
    await install(this.#state, copy, version.live);
    this.#flushed = version;
    const needed = new Set([CURRENT, version.live.manifest, ...version.files]);
    for (const name of await copy.list()) {
      if (needed.has(name)) continue;
      this.#linked.delete(name);
      await fs.promises.unlink(path.join(this.#copyDir, name));
    }
  }

  /** Links the files of the current version, and starts again if a compaction has ended meanwhile. */
  async #linkVersion(): Promise<Version | undefined> {
    for (let version = await versionIn(this.#state, this.#live, this.#flushed); ;) {
      if (version === undefined || version === this.#flushed) return version;
      try {
        for (const name of version.files) if (!this.#linked.has(name)) await this.#link(name);
      } catch (error) {
        if (!NO_HARD_LINKS.includes((error as NodeJS.ErrnoException).code)) throw error;
        this.#giveUp(error);
        return undefined;
      }
      const later = await versionIn(this.#state, this.#live, version);
      if (later === version) return version;
      version = later;
    }
  }

  /** Does nothing if the file is gone. It replaces an earlier link, which copying the directory may have broken. */
  async #link(name: string): Promise<void> {
    const link = path.join(this.#copyDir, name);
    const temporary = `${link}.part`;
    try {
      await fs.promises.link(path.join(this.#dir, name), temporary);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return;
      throw error;
    }
    await fs.promises.rename(temporary, link);
    // A rename leaves both names if they are links to the same file.
    await fs.promises.rm(temporary, { force: true });
    this.#linked.add(name);
  }

  #giveUp(error: unknown): void {
    this.#copy = undefined;
    fs.rmSync(this.#copyDir, { recursive: true });
    const text = 'node: the file system has no hard links, so a power cut can damage the data';
    this.#log.warn({ error: String(error) }, text);
  }
}

function linkOrCopy(from: string, to: string): void {
  try {
    fs.linkSync(from, to);
  } catch (error) {
    if (!NO_HARD_LINKS.includes((error as NodeJS.ErrnoException).code)) throw error;
    fs.writeFileSync(to, fs.readFileSync(from), { flush: true });
  }
}

function check(disk: NodeDisk): Promise<void> {
  return new LevelFiles(disk, nodeScheduler).check();
}

/**
 * Returns `known` itself if nothing has changed, and undefined for a new database. LevelDB appends to the manifest
 * before it deletes a file, so a version that is the same at two moments has all its files in between.
 */
async function versionIn(
  disk: NodeDisk,
  tables: LiveTables,
  known?: Version,
): Promise<Version | undefined> {
  const live = await tables.read();
  if (live === undefined) return undefined;
  const logs = (await disk.list()).filter((each) => each.endsWith('.log'));
  if (known?.live === live && logs.every((log) => known.files.includes(log))) return known;
  return { live, files: [...logs, ...live.tables] };
}

/** Copies the manifest. The copy is replaced as a whole, because a torn append would leave an invalid record. */
async function install(
  from: NodeDisk,
  to: NodeDisk,
  { manifest, manifestBytes }: TableVersion,
): Promise<void> {
  const bytes = await from.readAll(manifest);
  // LevelDB deletes a manifest only while it opens, when no refresh runs.
  await to.replace(manifest, must(bytes).subarray(0, manifestBytes));
  const current = Buffer.from(`${manifest}\n`);
  if ((await to.readAll(CURRENT))?.equals(current) !== true) await to.replace(CURRENT, current);
}
