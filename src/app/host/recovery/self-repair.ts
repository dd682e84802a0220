/**
 * Automatic repair: a node that finds its data damaged moves it to a backup directory and is rebuilt from the other
 * members, as with `quorate rebuild` (ADR 0019).
 *
 * The damage is first recorded in a marker file, which is acted on before anything is opened again. An interrupted
 * repair therefore starts over. The moved data may be the last copy of something, so it is deleted only when the node
 * has been rebuilt and every range is available. A disk that keeps losing data is left to the operator.
 */
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { QuorateError } from '../../../../base/errors.ts';
import { KEY_MAX, KEY_MIN } from '../../../../base/span.ts';
import { DiskError } from '../../../../base/env/disk.ts';
import type { Logger } from '../../../../base/env/env.ts';
import { formatTime } from '../../../../base/env/node/net/certificate-files.ts';
import { nodeClock } from '../../../../base/env/node/node-clock.ts';
import { KvError } from '../../../../base/kv/kv-errors.ts';
import type { QuorateNode } from '../../node/quorate-node.ts';
import { damageIn, keepBackup, moveDataToBackup } from './rebuild.ts';

interface Repair {
  readonly atMs: number;
  readonly damage: string;
}

/** The marker file that describes the damage. It exists until the data has been moved. */
const FOUND = 'damage-found';
const REPAIRS = 'repairs.json';
const BACKUP_PREFIX = 'damaged';
const REPAIRS_MAX = 3;
const DAY_MS = 24 * 3600 * 1000;
const POLL_MS = 500;

export class SelfRepair {
  readonly #dir: string;
  readonly #log: Logger;
  readonly #isAllowed: () => boolean;
  #repairs: readonly Repair[];

  /** `isAllowed` returns true if `--self-repair` is on and the cluster has other members. */
  constructor(dir: string, log: Logger, isAllowed: () => boolean) {
    this.#dir = dir;
    this.#log = log;
    this.#isAllowed = isAllowed;
    this.#repairs = readRepairs(path.join(dir, REPAIRS));
  }

  /**
   * Schedules a repair if the error indicates damaged data and a repair is allowed. Returns true if `begin` will
   * perform it.
   */
  scheduleRepair(error: unknown): error is QuorateError {
    if (!isRepairable(error) || !this.#isAllowed()) return false;
    if (this.countToday >= REPAIRS_MAX) {
      const what = `${REPAIRS_MAX} repairs within a day have not helped: replace the disk`;
      this.#log.error({}, `node: ${what}`);
      return false;
    }
    try {
      fs.writeFileSync(path.join(this.#dir, FOUND), error.message, { flush: true });
      return true;
    } catch {
      // A disk that rejects writes cannot be repaired.
      return false;
    }
  }

  /** Moves the data to a backup directory if damage was recorded. None of the data files may be open. */
  async begin(): Promise<void> {
    const found = path.join(this.#dir, FOUND);
    if (!fs.existsSync(found)) return;
    if (this.#isAllowed()) {
      const damage = fs.readFileSync(found, 'utf8');
      this.#repairs = [...this.#today(), { atMs: nodeClock.wallMs(), damage }];
      const file = path.join(this.#dir, REPAIRS);
      fs.writeFileSync(file, JSON.stringify(this.#repairs), { flush: true });
      const backupDir = await moveDataToBackup(this.#dir, BACKUP_PREFIX);
      this.#log.warn(
        { damage, aside: backupDir },
        'node: moved damaged data to a backup directory, rebuilding from the other members',
      );
    }
    fs.rmSync(found);
  }

  /** Deletes the damaged data once the node is ready and every range is available. */
  async finish(node: Pick<QuorateNode, 'isReady' | 'kv'>): Promise<void> {
    if (damagedIn(this.#dir).length === 0) return;
    while (!node.isReady || !(await servesAll(node)))
      await sleep(POLL_MS, undefined, { ref: false });
    for (const backupDir of damagedIn(this.#dir)) {
      await fs.promises.rm(backupDir, { recursive: true }).catch((error: unknown) => {
        this.#log.warn(
          { aside: backupDir, error: String(error) },
          'node: could not delete damaged data',
        );
      });
    }
    this.#log.info({}, 'node: repair complete');
  }

  get countToday(): number {
    return this.#today().length;
  }

  /** One warning for each repair in the last 24 hours. */
  get warnings(): readonly string[] {
    return this.#today().map(({ atMs, damage }) => {
      return `at ${formatTime(atMs)} the node began to rebuild its data from the other members (${damage}): check its disk`;
    });
  }

  #today(): readonly Repair[] {
    const nowMs = nodeClock.wallMs();
    return this.#repairs.filter(({ atMs }) => Math.abs(nowMs - atMs) < DAY_MS);
  }
}

/**
 * Protects the moved data from automatic deletion. Used when the node continues without a rebuild, because that data
 * may then hold writes that no other node has.
 */
export function keepDamagedData(dir: string): void {
  for (const backupDir of damagedIn(dir)) keepBackup(backupDir);
  fs.rmSync(path.join(dir, FOUND), { force: true });
}

function damagedIn(dir: string): readonly string[] {
  const names = fs.readdirSync(dir).filter((name) => /^damaged-\d+$/.test(name));
  return names.map((name) => path.join(dir, name));
}

/**
 * Returns true for detected corruption and read I/O errors. An unexpected decoding error does not count: it may be a
 * bug that would affect all nodes.
 */
function isRepairable(error: unknown): error is QuorateError {
  if (!(error instanceof QuorateError)) return false;
  const cause = error.cause as NodeJS.ErrnoException | undefined;
  const isUnreadable =
    error instanceof DiskError && cause?.code === 'EIO' && cause.syscall === 'read';
  return isUnreadable || damageIn(error) !== undefined;
}

async function servesAll({ kv }: Pick<QuorateNode, 'kv'>): Promise<boolean> {
  try {
    await kv.listRanges({ start: KEY_MIN, end: KEY_MAX }, new AbortController().signal);
    return true;
  } catch (error) {
    if (error instanceof KvError) return false;
    throw error;
  }
}

/** Reads the repair history. Returns an empty list if the file is missing or damaged. */
function readRepairs(file: string): readonly Repair[] {
  try {
    const repairs = JSON.parse(fs.readFileSync(file, 'utf8')) as readonly Repair[];
    return repairs.filter(({ atMs }) => Number.isFinite(atMs));
  } catch {
    return [];
  }
}
