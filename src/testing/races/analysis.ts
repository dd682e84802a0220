/**
 * Finds the pairs of concurrent transactions that PostgreSQL could run in a way that no serial order explains.
 *
 * At READ COMMITTED, that needs a *split schedule* (Vandevoort, Ketsman, Koch and Neven, "Robustness against Read
 * Committed for Transaction Templates", 2021). One transaction reads, the other then runs completely and changes what
 * was read, and the first continues with a write that conflicts with the other. The locks that the first one holds at
 * its read must let the other run.
 *
 * Quorate often lets the second transaction wait instead. It then sees the first one's write and may skip its own. If
 * both have sent the same statements up to that read, it is assumed that it would have gone on like the first.
 */
import { excludes } from '../../../base/kv/lock-strength.ts';
import { attempt } from '../../../base/kv/read-filter.ts';
import { storageIdOf } from '../../../sql/catalog/descriptors.ts';
import { compileRawDecoder } from '../../../sql/rowcodec/row-value.ts';
import type { Race } from '../types.ts';
import type { History, Lock, Read, Write } from './history.ts';

export interface Finding {
  readonly kind: Race['kind'];
  readonly read: Read;
  /** The write of the reading transaction. */
  readonly write: Write;
  /** The write of the other transaction, which the read can miss. */
  readonly missed: Write;
}

/** Every read of a pair is compared with every write of it. This many comparisons take a few seconds. */
const COMPARISONS_MAX = 10_000_000;

export function* findingsIn(histories: readonly History[]): Iterable<Finding> {
  let comparisons = 0;
  for (const [one, other] of overlapping(histories)) {
    if (!one.isCommitted && !other.isCommitted) continue;
    if (one.isolation === 'serializable' && other.isolation === 'serializable') continue;
    const reads = one.reads.length + other.reads.length;
    comparisons += 1 + reads * (one.writes.length + other.writes.length);
    if (comparisons > COMPARISONS_MAX) {
      throw new RangeError(
        `findRaces would have to compare more than ${COMPARISONS_MAX} scans and writes; run fewer or smaller transactions at once`,
      );
    }
    const seen = [...splitSchedules(one, other), ...splitSchedules(other, one)];
    yield* seen.length > 0 ? seen : [...sameCode(one, other), ...sameCode(other, one)];
  }
}

function* overlapping(histories: readonly History[]): Iterable<readonly [History, History]> {
  let open: History[] = [];
  for (const history of histories.toSorted((a, b) => a.beganAt - b.beganAt)) {
    open = open.filter(({ endedAt }) => endedAt > history.beganAt);
    for (const earlier of open) yield [earlier, history];
    open.push(history);
  }
}

/** Returns the races in which `other` runs right after a read of `own`. */
function* splitSchedules(own: History, other: History): Iterable<Finding> {
  if (own.reads.length === 0 || own.writes.length === 0 || other.writes.length === 0) return;
  const rivals = new Map(other.writes.map((write) => [write.key, write]));
  const isStopped = own.writes.some((write) => {
    const rival = rivals.get(write.key);
    return rival !== undefined && (isRefused(own, write, rival) || isCompareAndSet(own, write));
  });
  if (isStopped) return;
  const blockedAt = firstExclusion(own.locks, other.locks);
  const ownKeys = new Set(own.writes.filter(isDone).map(({ key }) => key));
  const otherKeys = new Set(other.writes.filter(isDone).map(({ key }) => key));
  const unseen = own.writes.find(
    (write) =>
      other.reads.some((read) => misses(read, write, otherKeys)) && !isCompareAndSet(own, write),
  );
  for (const read of own.reads) {
    if (read.step.at > blockedAt) continue;
    for (const missed of other.writes) {
      if (!misses(read, missed, ownKeys)) continue;
      const clash = own.writes.find((each) => each.at > read.step.at && clashes(each, missed));
      const write = clash ?? unseen;
      if (write === undefined || isReadAgain(own, read, missed, write)) continue;
      if (isInsert(missed) && isNewRow(write)) {
        if (!write.step.facts.isUpsert) yield { kind: 'check-then-insert', read, write, missed };
      } else
        yield { kind: clash === undefined ? 'write skew' : 'lost update', read, write, missed };
      break;
    }
  }
}

/** Returns the races in which `late` has seen a write of `own`, and would otherwise have made one like it. */
function* sameCode(own: History, late: History): Iterable<Finding> {
  if (!own.isCommitted || late.endedAt < own.endedAt || own.isBlock !== late.isBlock) return;
  const isContested = (write: Write): boolean => late.reads.some((read) => affects(read, write));
  if (own.writes.some((write) => isContested(write) && isCompareAndSet(own, write))) return;
  for (const [i, step] of own.steps.entries()) {
    const lateStep = late.steps[i];
    if (lateStep?.shape !== step.shape) return;
    const lateLocks = late.locks.filter(({ at }) => at < lateStep.at);
    if (firstExclusion(own.locks, lateLocks) < step.at) return;
    const lateReads = late.reads.filter((read) => read.step === lateStep);
    for (const read of own.reads.filter((each) => each.step === step)) {
      const write = own.writes.find(
        (each) =>
          each.at > step.at &&
          misses(read, each) &&
          lateReads.some((lateRead) => misses(lateRead, each)) &&
          !isReadAgain(own, read, each, each),
      );
      if (write === undefined || (isInsert(write) && write.step.facts.isUpsert)) continue;
      const isSameRow = picksRow(read, write) && !isInsert(write);
      if (isSameRow && isRefused(own, write, write)) continue;
      const isLost = isSameRow && clashes(write, write) && matches(read, write, write.after);
      const kind = isLost ? 'lost update' : 'write skew';
      yield { kind: isInsert(write) ? 'check-then-insert' : kind, read, write, missed: write };
    }
  }
}

/**
 * Returns whether the result of a read depends on a write that committed after its snapshot. A locking read waits for
 * the rows that it finds and gets their newest version, so it misses only rows that did not match before. `ownKeys` are
 * the rows that its transaction has written, which it has then not missed.
 */
function misses(read: Read, write: Write, ownKeys?: ReadonlySet<string>): boolean {
  if (read.kind === 'plain') return affects(read, write);
  const isNew = affects(read, write) && !matches(read, write, write.before);
  return isNew && ownKeys?.has(write.key) !== true;
}

function affects(read: Read, write: Write): boolean {
  if (storageIdOf(read.table) !== storageIdOf(write.table)) return false;
  const [was, is] = [matches(read, write, write.before), matches(read, write, write.after)];
  return was !== is || (was && changedColumns(write).some((name) => read.columns.has(name)));
}

function matches({ matcher }: Read, { key }: Write, value: Uint8Array | undefined): boolean {
  return value !== undefined && attempt(() => matcher()?.matches(key, value)) !== false;
}

/** Returns whether the transaction acts on a later read of the same data, as when it checks again under a lock. */
function isReadAgain({ reads }: History, first: Read, missed: Write, write: Write): boolean {
  return reads.some(
    (read) =>
      read.kind !== 'target' &&
      read.step.at > first.step.at &&
      read.step.at < write.at &&
      affects(read, missed),
  );
}

/** Returns whether `write` overwrites a value of `rival`, or inserts the same unique key. */
function clashes(write: Write, rival: Write): boolean {
  if (storageIdOf(write.table) !== storageIdOf(rival.table)) return false;
  if (isInsert(rival))
    return isNewRow(write) && [...write.step.keys].some((key) => rival.step.keys.has(key));
  const { keys, facts } = write.step;
  const isSameRow = isDone(write) ? write.key === rival.key : keys.has(rival.key);
  return isSameRow && changedColumns(rival).some((name) => facts.overwritten.has(name));
}

/** Returns whether PostgreSQL would let `write` notice that `rival` has changed its row, by a condition or an error. */
function isRefused({ isolation }: History, write: Write, rival: Write): boolean {
  if (isolation === 'repeatable read' || isolation === 'serializable') return !isInsert(rival);
  return changedColumns(rival).some((name) => write.step.facts.rechecked.has(name));
}

/** Returns whether a write changes a row that a read has chosen, on condition that nothing else has changed it. */
function isCompareAndSet({ reads }: History, write: Write): boolean {
  return (
    changedColumns(write).some((name) => write.step.facts.rechecked.has(name)) &&
    reads.some((read) => read.kind === 'plain' && picksRow(read, write) && affects(read, write))
  );
}

/** Returns whether a read has all the columns by which a later write finds its row. */
function picksRow({ step, columns }: Read, write: Write): boolean {
  return step.at < write.step.at && [...write.step.facts.tested].every((name) => columns.has(name));
}

/** Returns the time of the first of `locks` that excludes one of `others`, or Infinity. */
function firstExclusion(locks: readonly Lock[], others: readonly Lock[]): number {
  const byName = new Map<string, Set<Lock['strength']>>();
  for (const { name, strength } of others)
    byName.set(name, (byName.get(name) ?? new Set()).add(strength));
  const isExcluded = ({ name, strength }: Lock): boolean =>
    [...(byName.get(name) ?? [])].some((other) => excludes(strength, other));
  return locks.find(isExcluded)?.at ?? Infinity;
}

const changes = new WeakMap<Write, readonly string[]>();

/** Returns the columns whose values an update has changed. */
function changedColumns(write: Write): readonly string[] {
  const { table, before, after } = write;
  if (before === undefined || after === undefined) return [];
  let names = changes.get(write);
  if (names === undefined) {
    const columns = [...table.columns].sort((a, b) => a.id - b.id);
    const decode = compileRawDecoder(columns.map(({ id }) => id));
    const [old, now] = [decode(before), decode(after)];
    names = columns.filter((_, i) => old[i] !== now[i]).map(({ name }) => name);
    changes.set(write, names);
  }
  return names;
}

function isDone({ before, after }: Write): boolean {
  return (before ?? after) !== undefined;
}

function isInsert(write: Write): boolean {
  return write.before === undefined && isDone(write);
}

/** Also true for an insert that has failed. */
function isNewRow(write: Write): boolean {
  return isDone(write)
    ? isInsert(write)
    : ![...write.step.facts.lockedScans.values()].includes('target');
}
