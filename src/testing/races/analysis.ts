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
import type { CurrentTimeTest } from './call-period.ts';
import type { History, Lock, Read, Step, Write } from './history.ts';

export interface Finding {
  readonly kind: Race['kind'];
  readonly read: Read;
  /** The write of the reading transaction. */
  readonly write: Write;
  /** The write of the other transaction, which the read can miss. */
  readonly missed: Write;
  /** The columns of `missed` that cause the race. Empty for an insert or a delete. */
  readonly columns: readonly string[];
}

/** The work for a pair is at most the square of its steps, reads and writes. This much takes several seconds. */
const COMPARISONS_MAX = 20_000_000;

export function* findingsIn(
  histories: readonly History[],
  isNow: CurrentTimeTest,
): Iterable<Finding> {
  let comparisons = 0;
  for (const [one, other] of overlapping(histories)) {
    if (!one.isCommitted && !other.isCommitted) continue;
    if (one.isolation === 'serializable' && other.isolation === 'serializable') continue;
    comparisons += (sizeOf(one) + sizeOf(other)) ** 2;
    if (comparisons > COMPARISONS_MAX) {
      throw new RangeError(
        `findRaces would have to make more than ${COMPARISONS_MAX} comparisons; run fewer or smaller transactions at once`,
      );
    }
    const seen = [...splitSchedules(one, other, isNow), ...splitSchedules(other, one, isNow)];
    yield* seen.length > 0
      ? seen
      : [...sameCode(one, other, isNow), ...sameCode(other, one, isNow)];
  }
}

function sizeOf({ steps, reads, writes }: History): number {
  return steps.length + reads.length + writes.length;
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
function* splitSchedules(own: History, other: History, isNow: CurrentTimeTest): Iterable<Finding> {
  if (own.reads.length === 0 || own.writes.length === 0 || isStoppedBy(own, other)) return;
  const blockedAt = firstExclusion(own.locks, other.locks);
  const [ownKeys, otherKeys] = [writtenKeys(own), writtenKeys(other)];
  const unseen = own.writes.filter(
    (write) =>
      other.reads.some((read) => misses(read, write, otherKeys)) && !isCompareAndSet(own, write),
  );
  const checkedKeys = new Set(
    own.writes.filter((write) => isCompareAndSet(own, write)).map(({ key }) => key),
  );
  for (const missed of other.writes) {
    if (checkedKeys.has(missed.key)) continue;
    const first = own.reads.find((read) => misses(read, missed, ownKeys));
    if (first === undefined) continue;
    const isLater = ({ at }: Write): boolean => at > first.step.at;
    const clash = own.writes.find((each) => isLater(each) && clashes(each, missed, isNow));
    const write = clash ?? unseen.find(isLater) ?? unseen[0];
    if (write === undefined) continue;
    const isProtected = (read: Read): boolean =>
      snapshotOf(own, read.step) > blockedAt || !misses(read, missed, ownKeys);
    const isRechecked = recheckedReads(own, missed, write, isProtected, isNow);
    const read = own.reads.find(
      (each) =>
        (each === first || each.step.at < write.at) && !isProtected(each) && !isRechecked(each),
    );
    if (read === undefined) continue;
    const columns =
      clash === undefined ? staleColumns(read, missed, isNow) : lostColumns(clash, missed, isNow);
    if (!isInsert(missed) || !isNewRow(write) || !isLater(write))
      yield {
        kind: clash === undefined ? 'write skew' : 'lost update',
        read,
        write,
        missed,
        columns,
      };
    else if (clash?.step.facts.isUpsert !== true)
      yield { kind: 'check-then-insert', read, write, missed, columns };
  }
}

/** Returns the races in which `late` has seen a write of `own`, and would otherwise have made one like it. */
function* sameCode(own: History, late: History, isNow: CurrentTimeTest): Iterable<Finding> {
  if (own.commitTs === undefined || own.isBlock !== late.isBlock || isStoppedBy(own, late)) return;
  if (late.isCommitted && (late.snapshotTs ?? 0) < own.commitTs) return;
  const contested = own.writes.filter((write) => late.reads.some((read) => affects(read, write)));
  if (contested.some((write) => stopsCopy(own, write))) return;
  const blockedAt = firstExclusion(own.locks, repeatableLocks(own));
  for (const [i, step] of own.steps.entries()) {
    const lateStep = late.steps[i];
    if (lateStep?.shape !== step.shape) return;
    const lateLocks = late.locks.filter(({ at }) => at < lateStep.at);
    if (firstExclusion(own.locks, lateLocks) < snapshotOf(own, step)) return;
    const lateReads = late.reads.filter((read) => read.step === lateStep);
    const seen = contested.filter(
      (write) =>
        write.at > step.at &&
        lateReads.some((read) => misses(read, write)) &&
        !isCompareAndSet(own, write),
    );
    for (const read of own.reads.filter((each) => each.step === step)) {
      const write = seen.find((each) => misses(read, each));
      if (write === undefined) continue;
      const isProtected = (later: Read): boolean =>
        snapshotOf(own, later.step) > blockedAt || !misses(later, write);
      if (recheckedReads(own, write, write, isProtected, isNow)(read)) continue;
      const kind = kindOfRepeated(own, read, write, isNow);
      if (kind === undefined) continue;
      const columns =
        kind === 'lost update'
          ? lostColumns(write, write, isNow)
          : staleColumns(read, write, isNow);
      yield { kind, read, write, missed: write, columns };
    }
  }
}

/** Returns what happens if two transactions both make the read before either has made the write. */
function kindOfRepeated(
  own: History,
  read: Read,
  write: Write,
  isNow: CurrentTimeTest,
): Race['kind'] | undefined {
  if (isInsert(write))
    return write.step.facts.isUpsert && hasUniqueKey(read) ? undefined : 'check-then-insert';
  if (!picksRow(read, write)) return 'write skew';
  if (isRefused(own, write, write)) return undefined;
  return clashes(write, write, isNow) && matches(read, write, write.after)
    ? 'lost update'
    : 'write skew';
}

/** Returns whether `own` would notice on PostgreSQL that `other` has changed a row, by a condition or an error. */
function isStoppedBy(own: History, other: History): boolean {
  const rivals = new Map<string, Write>(other.writes.map((write) => [write.key, write]));
  const isUpdated = ({ name, strength }: Lock): boolean => {
    const rival = rivals.get(name);
    return rival?.before !== undefined && (strength !== 'key share' || changesKey(rival));
  };
  if (keepsSnapshot(own) && own.locks.some(isUpdated)) return true;
  return own.writes.some((write) => {
    const rival = rivals.get(write.key);
    if (rival === undefined || staysInBounds(own, write, rival)) return false;
    return isRefused(own, write, rival) || isCompareAndSet(own, write);
  });
}

/** Returns whether the condition of a write would stop a second transaction that has read the same as `own`. */
function stopsCopy(own: History, write: Write): boolean {
  const { compared, rechecked } = write.step.facts;
  if (changesAny(write, compared)) return isCompareAndSet(own, write);
  return changesAny(write, rechecked) && !staysInBounds(own, write, write);
}

/** Returns whether a write with a condition such as `stock >= 1` still finds its row after `rival` has changed it. */
function staysInBounds(own: History, write: Write, rival: Write): boolean {
  const { step, table } = write;
  if (keepsSnapshot(own) || [write, rival].some((each) => changesAny(each, step.facts.compared)))
    return false;
  return own.reads.some(
    (read) =>
      read.step === step &&
      read.kind === 'target' &&
      storageIdOf(read.table) === storageIdOf(table) &&
      read.matcher() !== undefined &&
      matches(read, rival, rival.after),
  );
}

function keepsSnapshot({ isolation }: History): boolean {
  return isolation === 'repeatable read' || isolation === 'serializable';
}

/** Returns when PostgreSQL would take the snapshot of a step. Only the locks from before then protect its reads. */
function snapshotOf(history: History, step: Step): number {
  return (keepsSnapshot(history) ? (history.steps[0] ?? step) : step).at;
}

function writtenKeys({ writes }: History): ReadonlySet<string> {
  return new Set(writes.filter(isDone).map(({ key }) => key));
}

/**
 * Returns whether the result of a read depends on a write that committed after its snapshot. A locking read waits for
 * the rows that it finds and gets their newest version, so it misses only rows that did not match before. `ownKeys` are
 * the rows that its transaction has written, which it has then not missed.
 */
function misses(read: Read, write: Write, ownKeys?: ReadonlySet<string>): boolean {
  if (isUnlocked(read, write)) return affects(read, write);
  if (read.kind === 'skipping') return false;
  const isNew = affects(read, write) && !matches(read, write, write.before);
  return isNew && ownKeys?.has(write.key) !== true;
}

function affects(read: Read, write: Write): boolean {
  if (storageIdOf(read.table) !== storageIdOf(write.table)) return false;
  const [was, is] = [matches(read, write, write.before), matches(read, write, write.after)];
  return was !== is || (was && changesAny(write, read.columns));
}

function matches({ matcher }: Read, { key }: Write, value: Uint8Array | undefined): boolean {
  return value !== undefined && attempt(() => matcher()?.matches(key, value)) !== false;
}

/**
 * Returns a test for the reads that a transaction repeats under a lock before `write`. A repeated read replaces the
 * earlier one only for the columns that it selects again. `isProtected` tells whether a read cannot miss `missed`.
 */
function recheckedReads(
  { reads }: History,
  missed: Write,
  write: Write,
  isProtected: (read: Read) => boolean,
  isNow: CurrentTimeTest,
): (read: Read) => boolean {
  // SKIP LOCKED stops before most rows, and is meant to miss the work of others.
  const covers = (read: Read): boolean =>
    read.kind === 'skipping' ? read.table.id === missed.table.id : affects(read, missed);
  const rechecks = reads.filter(
    (read) =>
      read.kind !== 'target' && read.step.at < write.at && covers(read) && isProtected(read),
  );
  const lastAt = rechecks.at(-1)?.step.at ?? -Infinity;
  const columns = new Set(rechecks.flatMap((read) => [...read.columns]));
  return (read) =>
    read.step.at < lastAt && staleColumns(read, missed, isNow).every((name) => columns.has(name));
}

/**
 * Returns the columns that a read uses and an update changes. Those that receive the current time count only if there
 * is no other, because the read may then be a check such as that of `redeemed_at`.
 */
function staleColumns(read: Read, missed: Write, isNow: CurrentTimeTest): readonly string[] {
  const used = changedColumns(missed).filter((name) => read.columns.has(name));
  const others = used.filter((name) => !isNow(missed, name));
  return others.length > 0 ? others : used;
}

/** Returns whether a read takes no lock that conflicts with the write. */
function isUnlocked(read: Read, write: Write): boolean {
  return read.kind === 'plain' || (read.isKeyShare && !changesKey(write));
}

/** Returns whether a write conflicts with FOR KEY SHARE: it deletes the row, or changes a key that can be referenced. */
function changesKey(write: Write): boolean {
  const { table, before, after } = write;
  if (before !== undefined && after === undefined) return true;
  const changed = changedColumns(write);
  const isChanged = ({ columnId }: { columnId: number | undefined }): boolean =>
    table.columns.some(({ id, name }) => id === columnId && changed.includes(name));
  return table.indexes.some(
    ({ isUnique, where, columns }) =>
      isUnique &&
      where === undefined &&
      columns.every(({ expression }) => expression === undefined) &&
      columns.some(isChanged),
  );
}

/** Returns the locks that a second run of a transaction would take too. It would probably insert other keys. */
function repeatableLocks({ locks, writes }: History): readonly Lock[] {
  const inserts = new Set(writes.filter(isInsert).map(({ step }) => step));
  const keys = new Set<string>(
    [...inserts].flatMap((step) => (step.facts.isUpsert ? [] : [...step.keys])),
  );
  return locks.filter(({ name }) => !keys.has(name));
}

/** Returns whether a read uses all columns of a unique index, so that it probably looks for that key. */
function hasUniqueKey({ table, columns }: Read): boolean {
  const isUsed = ({ columnId }: { columnId: number | undefined }): boolean =>
    table.columns.some(({ id, name }) => id === columnId && columns.has(name));
  return [table.primary, ...table.indexes].some(
    (index) =>
      index.isUnique &&
      index.columns.every((each) => each.expression !== undefined || isUsed(each)),
  );
}

const sharing = new WeakMap<Step, Map<Step, boolean>>();

function shareKey(one: Step, other: Step): boolean {
  const known = sharing.get(one) ?? new Map<Step, boolean>();
  const isShared = known.get(other) ?? [...one.keys].some((key) => other.keys.has(key));
  sharing.set(one, known.set(other, isShared));
  return isShared;
}

/** Returns whether `write` overwrites a value of `rival`, or inserts the same unique key. */
function clashes(write: Write, rival: Write, isNow: CurrentTimeTest): boolean {
  if (storageIdOf(write.table) !== storageIdOf(rival.table)) return false;
  if (isInsert(rival)) return isNewRow(write) && shareKey(write.step, rival.step);
  const { keys } = write.step;
  const isSameRow = isDone(write) ? write.key === rival.key : keys.has(rival.key);
  return isSameRow && lostColumns(write, rival, isNow).length > 0;
}

/** Returns the changes of `rival` that `write` overwrites. Nothing is lost if both store the current time. */
function lostColumns(write: Write, rival: Write, isNow: CurrentTimeTest): readonly string[] {
  // The values of a write that has failed are unknown.
  const isTimeOfBoth = (name: string): boolean =>
    isNow(rival, name) && (!isDone(write) || isNow(write, name));
  return changedColumns(rival).filter(
    (name) => write.step.facts.overwritten.has(name) && !isTimeOfBoth(name),
  );
}

/** Returns whether PostgreSQL would let `write` notice that `rival` has changed its row, by a condition or an error. */
function isRefused(own: History, write: Write, rival: Write): boolean {
  if (keepsSnapshot(own)) return !isInsert(rival);
  return changesAny(rival, write.step.facts.rechecked);
}

/** Returns whether a write changes a row that a read has chosen, on condition that nothing else has changed it. */
function isCompareAndSet({ reads }: History, write: Write): boolean {
  return (
    changesAny(write, write.step.facts.rechecked) &&
    reads.some((read) => isUnlocked(read, write) && picksRow(read, write) && affects(read, write))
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

function changesAny(write: Write, columns: ReadonlySet<string>): boolean {
  return changedColumns(write).some((name) => columns.has(name));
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
