/**
 * Divides the process's limit on open files, so that clients and statements cannot take the descriptors that the node
 * needs to keep running. Storage, peers, backups, subscriptions and worker processes use a reserve, and are not counted.
 * LevelDB needs little of it, because it maps its table files into memory and closes them.
 */
import fs from 'node:fs';
import process from 'node:process';
import { lazy } from '../../lazy.ts';
import { platform } from './platform.ts';

const RESERVE_MIN = 96;
const RESERVE_FRACTION = 1 / 8;
const BRIEF_MIN = 16;
const BRIEF_FRACTION = 1 / 32;
/** Clients leave this part of the pool to scratch files. */
const SCRATCH_FRACTION = 1 / 8;
/** Sessions leave this part of the clients' descriptors to logins and cancel requests. */
const LOGIN_FRACTION = 1 / 16;
const POOL_MIN = 16;
/** Stands for a limit that is absent or unknown. */
const UNLIMITED = 2 ** 30;

type Use = 'client' | 'scratch';

export class DescriptorBudget {
  readonly limit: number;
  /** The limit for each kind of short-lived connection: HTTP requests, peer handshakes and clients being refused. */
  readonly briefMax: number;
  /** The highest usable `max_connections`. */
  readonly sessionsMax: number;
  readonly #poolMax: number;
  readonly #clientsMax: number;
  readonly #used: Record<Use, number> = { client: 0, scratch: 0 };

  constructor(limit: number) {
    this.limit = limit;
    this.briefMax = Math.max(BRIEF_MIN, Math.floor(limit * BRIEF_FRACTION));
    const reserve = Math.max(RESERVE_MIN, Math.floor(limit * RESERVE_FRACTION));
    this.#poolMax = Math.max(POOL_MIN, limit - reserve - 3 * this.briefMax);
    this.#clientsMax = Math.floor(this.#poolMax * (1 - SCRATCH_FRACTION));
    this.sessionsMax = Math.floor(this.#clientsMax * (1 - LOGIN_FRACTION));
  }

  /** Returns false if no descriptor is left for this use. */
  take(use: Use): boolean {
    const { client, scratch } = this.#used;
    if (client + scratch >= this.#poolMax) return false;
    if (use === 'client' && client >= this.#clientsMax) return false;
    this.#used[use]++;
    return true;
  }

  giveBack(use: Use): void {
    this.#used[use]--;
  }
}

/** The budget of this process. Node.js raises the soft limit to the hard limit when it starts. */
export const descriptors: () => DescriptorBudget = lazy(
  () => new DescriptorBudget(Math.min(readOpenFilesLimit() || UNLIMITED, UNLIMITED)),
);

/** Returns NaN if there is no limit. */
export function readOpenFilesLimit(): number {
  if (!platform().hasOpenFilesLimit) return Number.NaN;
  try {
    return Number(
      /^Max open files +(\d+)/m.exec(fs.readFileSync('/proc/self/limits', 'latin1'))?.[1],
    );
  } catch {
    const report = process.report.getReport() as {
      userLimits?: { open_files?: { soft: unknown } };
    };
    return Number(report.userLimits?.open_files?.soft);
  }
}
