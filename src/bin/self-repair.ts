/**
 * A node that finds its data damaged puts it aside and is rebuilt from the others, as by `quorate rebuild` (ADR 0019).
 * The finding is noted in the directory first, and acted on before anything is opened again, so that a repair which
 * breaks off is begun anew. What was put aside may be the last copy of something: it is deleted only when the node has
 * been rebuilt and every range serves. A disk that goes on losing data is left to a person.
 */
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { QuorateError } from '../base/errors.ts';
import { KEY_MAX, KEY_MIN } from '../base/span.ts';
import { DiskError } from '../env/disk.ts';
import type { Logger } from '../env/env.ts';
import { formatTime } from '../env/node/certificate-files.ts';
import { nodeClock } from '../env/node/node-clock.ts';
import { KvError } from '../kv/kv-errors.ts';
import type { QuorateNode } from '../node/quorate-node.ts';
import { damageIn, keepAside, putAside } from './rebuild.ts';

interface Repair {
  readonly atMs: number;
  readonly damage: string;
}

/** Holds what was found, until the data has been put aside. */
const FOUND = 'damage-found';
const REPAIRS = 'repairs.json';
const ASIDE = 'damaged';
const REPAIRS_MAX = 3;
const DAY_MS = 24 * 3600 * 1000;
const LOOK_MS = 500;

export class SelfRepair {
  readonly #dir: string;
  readonly #log: Logger;
  readonly #isAllowed: () => boolean;
  #repairs: readonly Repair[];

  /** `isAllowed`: the operator has nothing against it, and there are other members. */
  constructor(dir: string, log: Logger, isAllowed: () => boolean) {
    this.#dir = dir;
    this.#log = log;
    this.#isAllowed = isAllowed;
    this.#repairs = readRepairs(path.join(dir, REPAIRS));
  }

  /** Whether the error says that data is damaged, and `begin` is going to see to it. */
  takesOn(error: unknown): error is QuorateError {
    if (!isRepairable(error) || !this.#isAllowed()) return false;
    if (this.countToday >= REPAIRS_MAX) {
      const what = `${REPAIRS_MAX} repairs within a day have not helped: replace its disk`;
      this.#log.error({}, `node: ${what}`);
      return false;
    }
    try {
      fs.writeFileSync(path.join(this.#dir, FOUND), error.message, { flush: true });
      return true;
    } catch {
      // A disk that takes no writes takes no repair.
      return false;
    }
  }

  /** Puts the data aside, if damage has been found. Nothing of it may be open. */
  async begin(): Promise<void> {
    const found = path.join(this.#dir, FOUND);
    if (!fs.existsSync(found)) return;
    if (this.#isAllowed()) {
      const damage = fs.readFileSync(found, 'utf8');
      this.#repairs = [...this.#today(), { atMs: nodeClock.wallMs(), damage }];
      const file = path.join(this.#dir, REPAIRS);
      fs.writeFileSync(file, JSON.stringify(this.#repairs), { flush: true });
      const aside = await putAside(this.#dir, ASIDE);
      this.#log.warn({ damage, aside }, 'node: its damaged data is put aside, to be made anew');
    }
    fs.rmSync(found);
  }

  /** Deletes what was put aside, as soon as it is needed no more. */
  async finish(node: Pick<QuorateNode, 'isReady' | 'kv'>): Promise<void> {
    if (damagedIn(this.#dir).length === 0) return;
    while (!node.isReady || !(await servesAll(node)))
      await sleep(LOOK_MS, undefined, { ref: false });
    for (const aside of damagedIn(this.#dir)) {
      await fs.promises.rm(aside, { recursive: true }).catch((error: unknown) => {
        this.#log.warn({ aside, error: String(error) }, 'node: damaged data cannot be deleted');
      });
    }
    this.#log.info({}, 'node: is repaired');
  }

  get countToday(): number {
    return this.#today().length;
  }

  /** For a day after each repair. */
  get warnings(): readonly string[] {
    return this.#today().map(({ atMs, damage }) => {
      return `at ${formatTime(atMs)} it began to make its data anew from the others (${damage}): look at its disk`;
    });
  }

  #today(): readonly Repair[] {
    const nowMs = nodeClock.wallMs();
    return this.#repairs.filter(({ atMs }) => Math.abs(nowMs - atMs) < DAY_MS);
  }
}

/** The node goes on without having been rebuilt: what was put aside may hold what nobody else has. */
export function keepDamagedData(dir: string): void {
  for (const aside of damagedIn(dir)) keepAside(aside);
  fs.rmSync(path.join(dir, FOUND), { force: true });
}

function damagedIn(dir: string): readonly string[] {
  const names = fs.readdirSync(dir).filter((name) => /^damaged-\d+$/.test(name));
  return names.map((name) => path.join(dir, name));
}

/** Not what makes no sense to a reader: that may be a fault of the program, which all nodes would have. */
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

/** None where the file is missing, or damaged itself. */
function readRepairs(file: string): readonly Repair[] {
  try {
    const repairs = JSON.parse(fs.readFileSync(file, 'utf8')) as readonly Repair[];
    return repairs.filter(({ atMs }) => Number.isFinite(atMs));
  } catch {
    return [];
  }
}
