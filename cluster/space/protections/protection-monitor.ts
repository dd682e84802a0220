/**
 * Bounds the history that protections keep, and reports their state. A protection is marked as lost in two cases:
 *
 * - Its owner has not advanced it for `--feed-retention` and a grace period. Every node measures that time with its
 *   monotonic clock, so a leader change loses nothing. The leader of the rows' range records the time in the row now
 *   and then, and a restarted node continues from there. Time during which the whole cluster was down does not count.
 * - This node's disk stays nearly full, and the protection is the oldest one that keeps garbage on it.
 *
 * A protection of one span is not reported, because its owner takes a new one and has nothing for an operator to do.
 * The row of any other lost protection is removed after one more `--feed-retention`, which ends its warning. Each write
 * is skipped if the owner has changed the row meanwhile, so a node with outdated rows does no harm.
 */
import type { KeptHistory } from '../../../base/kv/feed-status.ts';
import type { Env } from '../../../base/env/env.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type {
  IdleChange,
  ProtectionRow,
  ProtectionRows,
} from '../../../base/kv/protection-rows.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { AgeMarks } from '../../replica/age-marks.ts';
import type { ProtectionFollower } from './protection-follower.ts';
import { isSlotProtection } from '../../../base/kv/protections.ts';

export interface MonitorPorts {
  readonly env: Env;
  readonly retentionMs: number;
  readonly follower: Pick<ProtectionFollower, 'rows' | 'stalledMs'>;
  readonly protections: Pick<ProtectionRows, 'changeIdle'>;
  readonly now: () => Timestamp;
  readonly ageMsOf: (ts: Timestamp) => number;
  /** Whether this node leads the range of the protection rows. */
  readonly leadsRows: () => boolean;
  readonly isDiskNearlyFull: () => boolean;
  /** Whether this node may free table data if its GC thresholds could pass `ts`. */
  readonly hasGarbageAbove: (ts: Timestamp) => boolean;
  readonly onFatal: (error: unknown) => void;
}

export interface ProtectionStatus {
  readonly warnings: readonly string[];
  readonly counters: Readonly<Record<string, number>>;
}

/** Warnings begin once a protection has been idle for this share of the retention. */
const WARNING_SHARE = 3 / 4;
/** The grace period as a share of the retention. It lets a daily backup be late although the retention is one day. */
const GRACE_SHARE = 1 / 12;
/**
 * The idle time is recorded at least this many times per retention. A node that has just started records it sooner,
 * after `FIRST_RECORD_MS` and then at growing intervals, so that frequent restarts cannot keep a protection alive.
 */
const RECORDS_MIN = 24;
const FIRST_RECORD_MS = 10_000;
/** A protection that is less far behind, such as that of a healthy continuous backup, survives a full disk. */
const HARMLESS_LAG_MS = 60_000;
/** How long the disk must stay nearly full before each loss. Other garbage, or the previous loss, may free enough. */
const DISK_GRACE_MS = 30_000;
const STALL_WARNING_MS = 60_000;

const BACKUP_REMEDIES = {
  idle: 'take the next backup to that location, or run CANCEL BACKUP for the location if no incremental backup will follow',
  threatened: 'free some disk space',
  lost: 'the next backup to that location will be a full one, so take it now, or run CANCEL BACKUP for the location if no backup will follow',
};
const SLOT_REMEDIES: typeof BACKUP_REMEDIES = {
  idle: 'reconnect the consumer and check that it acknowledges changes, or drop the slot with pg_drop_replication_slot()',
  threatened: 'free some disk space, reconnect the consumer, or drop the slot',
  lost: 'drop the slot with pg_drop_replication_slot(), and let its consumer copy the tables again with a new slot',
};

interface Tracked {
  row: ProtectionRow;
  /** The monotonic time at which the protection was last advanced or was lost, as far as this node can tell. */
  idleSinceMs: number;
  /** The warning that was logged last, so that it is logged only once. */
  logged: string | undefined;
}

export class ProtectionMonitor {
  readonly #ports: MonitorPorts;
  readonly #stopping = new AbortController();
  readonly #startedMs: number;
  readonly #lag = new AgeMarks(HARMLESS_LAG_MS);
  #tracked = new Map<string, Tracked>();
  /** The protection that this node gives up if its disk stays nearly full, and since when that has been so. */
  #threatened: { readonly owner: string; readonly sinceMs: number } | undefined;
  #isWriting = false;

  constructor(ports: MonitorPorts) {
    this.#ports = ports;
    this.#startedMs = ports.env.clock.monotonicMs();
  }

  /** Called several times a second. */
  poll(): void {
    const nowMs = this.#ports.env.clock.monotonicMs();
    this.#lag.note(nowMs, this.#ports.now());
    this.#track(nowMs);
    this.#checkDisk(this.#live(), nowMs);
    for (const each of this.#tracked.values()) {
      if (this.#ports.leadsRows()) this.#checkIdle(each, nowMs);
      this.#log(each, nowMs);
    }
  }

  stop(): void {
    this.#stopping.abort();
  }

  /** Returns the protections of all keys, oldest first. */
  list(): readonly KeptHistory[] {
    const { env, ageMsOf } = this.#ports;
    const nowMs = env.clock.monotonicMs();
    return [...this.#tracked.values()]
      .filter(({ row }) => row.span === undefined)
      .sort((a, b) => a.row.ts - b.row.ts)
      .map((each) => {
        const { owner, ts, lost } = each.row;
        const problem = this.#problemOf(each, nowMs);
        const leftMs = Math.max(0, Math.round(each.idleSinceMs + this.#expiryMs - nowMs));
        return {
          owner,
          ageMs: ageMsOf(ts),
          leftMs: lost === undefined ? leftMs : undefined,
          warning: problem && `the history kept for "${owner}" ${problem}`,
        };
      });
  }

  status(): ProtectionStatus {
    const { follower } = this.#ports;
    const all = this.list();
    const live = all.filter(({ leftMs }) => leftMs !== undefined);
    const warnings = all.flatMap(({ warning }) => warning ?? []);
    if (follower.stalledMs >= STALL_WARNING_MS) {
      warnings.push(
        'garbage collection is paused, because this node cannot read the protections in the system range: restore the quorum of that range',
      );
    }
    const counters: Record<string, number> = {
      protectionsLiveNow: live.length,
      protectionsLostNow: this.#tracked.size - this.#live().length,
    };
    const [oldest] = live;
    if (oldest !== undefined) {
      counters['protectionAgeMs'] = oldest.ageMs;
      counters['protectionLeftMs'] = Math.min(...live.flatMap(({ leftMs }) => leftMs ?? []));
    }
    return { warnings, counters };
  }

  /** The idle time at which a protection is lost. */
  get #expiryMs(): number {
    return this.#ports.retentionMs * (1 + GRACE_SHARE);
  }

  /** Returns the live protections, oldest first. */
  #live(): Tracked[] {
    const live = [...this.#tracked.values()].filter(({ row }) => row.lost === undefined);
    return live.sort((a, b) => a.row.ts - b.row.ts);
  }

  #track(nowMs: number): void {
    const known = this.#tracked;
    this.#tracked = new Map();
    for (const row of this.#ports.follower.rows()) {
      const before = known.get(row.owner);
      const seenMs = before?.row.renewedAt === row.renewedAt ? before.idleSinceMs : nowMs;
      const idleSinceMs = Math.min(seenMs, nowMs - row.idleMs);
      this.#tracked.set(row.owner, { row, idleSinceMs, logged: before?.logged });
    }
  }

  #checkIdle({ row, idleSinceMs }: Tracked, nowMs: number): void {
    const { retentionMs } = this.#ports;
    const idleMs = nowMs - idleSinceMs;
    const whileYoungMs = Math.max(FIRST_RECORD_MS, (nowMs - this.#startedMs) / 2);
    const stepMs = Math.min(whileYoungMs, Math.max(FIRST_RECORD_MS, retentionMs / RECORDS_MIN));
    if (row.lost !== undefined && idleMs >= retentionMs) this.#write(row, { kind: 'remove' });
    else if (idleMs >= this.#expiryMs) this.#write(row, { kind: 'lose', reason: 'expired' });
    else if (idleMs - row.idleMs >= stepMs) this.#write(row, { kind: 'record', idleMs });
  }

  #checkDisk([oldest]: readonly Tracked[], nowMs: number): void {
    const { isDiskNearlyFull, hasGarbageAbove } = this.#ports;
    const isThreatened =
      oldest !== undefined &&
      isDiskNearlyFull() &&
      oldest.row.ts < this.#lag.aged &&
      hasGarbageAbove(oldest.row.ts);
    if (!isThreatened) {
      this.#threatened = undefined;
      return;
    }
    const { row } = oldest;
    if (this.#threatened?.owner !== row.owner)
      this.#threatened = { owner: row.owner, sinceMs: nowMs };
    if (nowMs - this.#threatened.sinceMs < DISK_GRACE_MS) return;
    this.#write(row, { kind: 'lose', reason: 'disk_full' });
  }

  /** Starts one write at a time. If it fails or is skipped, a later `poll` finds it due again. */
  #write(row: ProtectionRow, change: IdleChange): void {
    if (this.#isWriting) return;
    const { protections, onFatal } = this.#ports;
    this.#isWriting = true;
    protections
      .changeIdle(row, change, this.#stopping.signal)
      .finally(() => (this.#isWriting = false))
      .catch((error: unknown) => {
        if (!(error instanceof KvError)) onFatal(error);
      });
  }

  #log(tracked: Tracked, nowMs: number): void {
    const problem = this.#problemOf(tracked, nowMs);
    if (problem !== undefined && problem !== tracked.logged) {
      this.#ports.env.log.warn({ owner: tracked.row.owner }, `protection: its history ${problem}`);
    }
    tracked.logged = problem;
  }

  /** Returns what is wrong with a protection's history and what to do, as the predicate of a sentence. */
  #problemOf({ row, idleSinceMs }: Tracked, nowMs: number): string | undefined {
    if (row.span !== undefined) return undefined;
    const remedies = isSlotProtection(row.owner) ? SLOT_REMEDIES : BACKUP_REMEDIES;
    if (row.lost === 'expired') return `has expired after --feed-retention: ${remedies.lost}`;
    if (row.lost === 'disk_full')
      return `was given up, because a disk was nearly full: ${remedies.lost}`;
    if (this.#threatened?.owner === row.owner) {
      return `is about to be given up, because it is on a nearly full disk: ${remedies.threatened}`;
    }
    // An owner that has come back this late before, such as a nightly backup, is not late until the grace period.
    const { retentionMs } = this.#ports;
    const earlyMs = retentionMs * WARNING_SHARE;
    if (nowMs - idleSinceMs < (row.longestIdleMs >= earlyMs ? retentionMs : earlyMs))
      return undefined;
    return `will expire soon (--feed-retention): ${remedies.idle}`;
  }
}
