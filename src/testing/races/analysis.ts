/**
 * Finds the pairs of concurrent transactions that PostgreSQL could run in a way that no serial order explains.
 *
 * At READ COMMITTED, that needs a *split schedule* (Vandevoort, Ketsman, Koch and Neven, "Robustness against Read
 * Committed for Transaction Templates", 2021). One transaction reads, the other then runs completely and changes what
 * was read, and the first continues with a write that conflicts with the other. The locks that the first one holds at
 * its read must let the other run.
 *
 * Quorate often lets the second transaction wait instead. It then sees the first one's write and may skip its own. If it
 * has written nothing, or has sent the same statements up to that read, it is assumed that it would have gone on like
 * the first.
 *
 * Every value that is read counts as used, because the statements do not show what the application does with it.
 */
import { excludes } from '../../../base/kv/lock-strength.ts';
import { attempt } from '../../../base/kv/read-filter.ts';
import { storageIdOf } from '../../../sql/catalog/descriptors.ts';
import { compileRawDecoder } from '../../../sql/rowcodec/row-value.ts';
import type { Race } from '../types.ts';
import type { History, Lock, Read, Step, Write } from './history.ts';
import { isTableMode, tableLockName } from './history.ts';

export interface Finding {
  readonly kind: Race['kind'];
  readonly read: Read;
  /** The write of the reading transaction, or its second read in a read skew. */
  readonly write: Write | Read;
  /** The write of the other transaction, which the read can miss. */
  readonly missed: Write;
  /** The columns of `missed` that cause the race. Empty for an insert or a delete. */
  readonly columns: readonly string[];
}

/** The work for a pair is at most the square of its steps, reads and writes. This much takes several seconds. */
const COMPARISONS_MAX = 20_000_000;

export function* findingsIn(histories: readonly History[]): Iterable<Finding> {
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
    yield* findingsOfPair(one, other);
  }
}

/**
 * A later search has weaker evidence, and would mostly repeat the races of an earlier one. A stale read does not end
 * the search, because it is often accepted as harmless, and must not hide a race on another row.
 */
function findingsOfPair(one: History, other: History): readonly Finding[] {
  let findings: readonly Finding[] = [];
  for (const search of [splitSchedules, sameCode, readSkews]) {
    const keys = new Set(findings.map(({ missed }) => missed.key));
    const found = [...search(one, other), ...search(other, one)];
    findings = [...findings, ...found.filter(({ missed }) => !keys.has(missed.key))];
    if (findings.some(({ kind }) => kind !== 'stale read')) break;
  }
  return findings;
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
function* splitSchedules(own: History, other: History): Iterable<Finding> {
  if (own.reads.length === 0 || own.writes.length === 0 || isStoppedBy(own, other)) return;
  const blockedAt = firstExclusion(own.locks, other.locks);
  const [ownKeys, otherKeys] = [writtenKeys(own), writtenKeys(other)];
  const unseen = own.writes.filter(
    (write) =>
      !isCompareAndSet(own, write) &&
      other.reads.some((read) =>
        isDone(write) ? misses(read, write, otherKeys) : wouldMiss(read, write, other.writes),
      ),
  );
  const overwriting = own.writes.filter((write) =>
    other.writes.some((rival) => !isInsert(rival) && clashes(write, rival)),
  );
  for (const missed of other.writes) {
    const first = own.reads.find((read) => misses(read, missed, ownKeys));
    if (first === undefined) continue;
    const isLater = ({ at }: Write): boolean => at > first.step.at;
    const clash = own.writes.find((each) => isLater(each) && clashes(each, missed));
    const write =
      clash ??
      own.writes.find((each) => isLater(each) && interferes(each, missed)) ??
      unseen.find(isLater) ??
      overwriting.find(isLater) ??
      unseen[0];
    if (write === undefined) continue;
    const isProtected = (read: Read): boolean =>
      snapshotOf(own, read.step) > blockedAt || !misses(read, missed, ownKeys);
    const isRechecked = recheckedReads(own, missed, write, isProtected);
    const exposed = own.reads.filter(
      (each) => (each === first || each.step.at < write.at) && !isProtected(each),
    );
    const read = exposed.find((each) => !isRechecked(each)) ?? exposed[0];
    if (read === undefined) continue;
    if (isRechecked(read)) yield findingOf('stale read', read, write, missed);
    else if (isInsert(missed) && isNewRow(write) && isLater(write)) {
      if (clash === undefined || !absorbsDuplicate(clash, read))
        yield findingOf('check-then-insert', read, write, missed);
    } else if (clash !== undefined) yield findingOf('lost update', read, write, missed);
    else yield findingOf(kindOfSkew(read, write, missed), read, write, missed);
  }
}

function findingOf(kind: Race['kind'], read: Read, write: Write, missed: Write): Finding {
  const columns = kind === 'lost update' ? lostColumns(write, missed) : staleColumns(read, missed);
  return { kind, read, write, missed, columns };
}

/** Classifies a race in which `write` overwrites nothing. A read that would still return the row only has old values. */
function kindOfSkew(read: Read, write: Write, missed: Write): Race['kind'] {
  const isUpdate = write.step.facts.assigned.size > 0 && !isNewRow(write);
  const keepsRow = matches(read, missed, missed.before) && matches(read, missed, missed.after);
  return isUpdate && isSameRow(write, missed) && keepsRow && picksRow(read, write)
    ? 'stale read'
    : 'write skew';
}

/** Returns the races in which `other` commits between two reads of `own`, so that only the second one sees it. */
function* readSkews(own: History, other: History): Iterable<Finding> {
  if (keepsSnapshot(own) || isStoppedBy(own, other)) return;
  const blockedAt = firstExclusion(own.locks, other.locks);
  const ownKeys = writtenKeys(own);
  const last = own.reads.findLast(
    (read) => read.kind !== 'target' && other.writes.some((write) => affects(read, write)),
  );
  if (last === undefined) return;
  const earlier = own.reads.filter(({ step }) => step.at < Math.min(last.step.at, blockedAt));
  for (const missed of other.writes) {
    const read = earlier.find((each) => misses(each, missed, ownKeys));
    if (read !== undefined)
      yield { kind: 'read skew', read, write: last, missed, columns: staleColumns(read, missed) };
  }
}

/** Returns the races in which `late` has seen a write of `own`, and would otherwise have made one like it. */
function* sameCode(own: History, late: History): Iterable<Finding> {
  if (own.commitTs === undefined || own.isBlock !== late.isBlock || late.isReadOnly) return;
  if (isStoppedBy(own, late)) return;
  if (late.isCommitted && (late.snapshotTs ?? 0) < own.commitTs) return;
  const contested = own.writes.filter((write) => late.reads.some((read) => affects(read, write)));
  if (contested.some((write) => stopsCopy(own, write))) return;
  const blockedAt = firstExclusion(own.locks, repeatableLocks(own));
  const skippedLocks = contested.flatMap((write): Lock[] => {
    const { at, key, table } = write;
    const ofTable: Lock = { at, name: tableLockName(table.id), strength: 'RowExclusiveLock' };
    return isInsert(write) ? [ofTable] : [ofTable, { at, name: key, strength: 'no key update' }];
  });
  const hasStopped = late.isBlock && late.writes.length === 0;
  let isAlike = true;
  for (const [i, step] of own.steps.entries()) {
    isAlike &&= late.steps[i]?.shape === step.shape;
    const twin = isAlike ? late.steps[i] : undefined;
    // After the statements have diverged, a second run of `own` stands in for a transaction that has written nothing.
    if (twin === undefined && (!hasStopped || blockedAt < snapshotOf(own, step))) return;
    const lateLocks = late.locks.filter(({ at }) => at < (twin?.at ?? Infinity));
    if (firstExclusion(own.locks, [...lateLocks, ...skippedLocks]) < snapshotOf(own, step)) return;
    const lateReads = late.reads.filter((read) => read.step === twin);
    const seen = contested.filter(
      (write) =>
        write.at > step.at && (twin === undefined || lateReads.some((read) => misses(read, write))),
    );
    for (const read of own.reads.filter((each) => each.step === step)) {
      const write = seen.find((each) => misses(read, each));
      if (write === undefined) continue;
      const isProtected = (later: Read): boolean =>
        snapshotOf(own, later.step) > blockedAt || !misses(later, write);
      const kind = recheckedReads(own, write, write, isProtected)(read)
        ? 'stale read'
        : kindOfRepeated(own, read, write);
      if (kind !== undefined) yield findingOf(kind, read, write, write);
    }
  }
}

/** Returns what happens if two transactions both make the read before either has made the write. */
function kindOfRepeated(own: History, read: Read, write: Write): Race['kind'] | undefined {
  if (isInsert(write))
    return absorbsDuplicate(write, read) && hasUniqueKey(read) ? undefined : 'check-then-insert';
  if (!picksRow(read, write)) return 'write skew';
  if (isRefused(own, write, write) && !staysInBounds(own, write, write)) return undefined;
  return clashes(write, write) && matches(read, write, write.after)
    ? 'lost update'
    : kindOfSkew(read, write, write);
}

/**
 * Returns whether ON CONFLICT makes it harmless that a read has missed the row. It does not if DO UPDATE overwrites a
 * value that the read has asked for, such as a counter that starts at zero. The columns of a unique key stay the same.
 */
function absorbsDuplicate({ step: { facts }, table }: Write, read: Read): boolean {
  const keyIds = [table.primary, ...table.indexes].flatMap(({ isUnique, columns }) =>
    isUnique ? columns.map(({ columnId }) => columnId) : [],
  );
  return (
    facts.isUpsert &&
    !table.columns.some(
      ({ id, name }) =>
        facts.overwritten.has(name) && read.columns.has(name) && !keyIds.includes(id),
    )
  );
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
    if (isRefused(own, write, rival)) return true;
    // A version check does not notice an update that leaves the version as it is.
    if (rival.before !== undefined && rival.after !== undefined) return false;
    // It does notice a delete, also if it has failed here and has changed nothing.
    const { assigned, rechecked } = write.step.facts;
    if (!isDone(write) && rival.before !== undefined) return !assigned.isDisjointFrom(rechecked);
    return isCompareAndSet(own, write);
  });
}

/** Returns whether the condition of a write would stop a second transaction that has read the same as `own`. */
function stopsCopy(own: History, write: Write): boolean {
  const { compared, rechecked } = write.step.facts;
  if (staysInBounds(own, write, write)) return false;
  return changesAny(write, compared) ? isCompareAndSet(own, write) : changesAny(write, rechecked);
}

/** Returns whether a write with a condition such as `stock >= 1` still finds its row after `rival` has changed it. */
function staysInBounds(own: History, write: Write, rival: Write): boolean {
  const { step, table } = write;
  const isChanged = (columns: ReadonlySet<string>): boolean =>
    changesAny(write, columns) || changesAny(rival, columns);
  if (keepsSnapshot(own) || isChanged(step.facts.pinned)) return false;
  // A condition that holds only after `rival` was built from its result, as in `version = $1 OR version IS NULL`.
  const rows = isChanged(step.facts.compared) ? [rival.before, rival.after] : [rival.after];
  return own.reads.some(
    (read) =>
      read.step === step &&
      read.kind === 'target' &&
      storageIdOf(read.table) === storageIdOf(table) &&
      read.matcher() !== undefined &&
      rows.every((row) => matches(read, rival, row)),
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

/** Like `misses` for an update that has failed. Its row is known only if one of `rivals` has written it. */
function wouldMiss(read: Read, failed: Write, rivals: readonly Write[]): boolean {
  return (
    isUnlocked(read, failed) &&
    storageIdOf(read.table) === storageIdOf(failed.table) &&
    !failed.step.facts.assigned.isDisjointFrom(read.columns) &&
    rivals.some((rival) => isSameRow(failed, rival) && matches(read, rival, rival.before))
  );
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
 * Returns a test for the reads that a transaction repeats under a lock before `write`. The application may then use
 * the new values of the columns that it selects again. `isProtected` tells whether a read cannot miss `missed`.
 */
function recheckedReads(
  { reads }: History,
  missed: Write,
  write: Write,
  isProtected: (read: Read) => boolean,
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
    read.step.at < lastAt &&
    staleColumns(read, missed).every((name) => columns.has(name) || isTimestamp(missed, name));
}

/** Returns the columns that a read uses and an update changes. */
function staleColumns(read: Read, missed: Write): readonly string[] {
  return changedColumns(missed).filter((name) => read.columns.has(name));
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
  const isShared = known.get(other) ?? !one.keys.isDisjointFrom(other.keys);
  sharing.set(one, known.set(other, isShared));
  return isShared;
}

/** Returns whether `write` overwrites a value of `rival`, or inserts the same unique key. */
function clashes(write: Write, rival: Write): boolean {
  if (storageIdOf(write.table) !== storageIdOf(rival.table)) return false;
  if (isInsert(rival)) return isNewRow(write) && shareKey(write.step, rival.step);
  return isSameRow(write, rival) && lostColumns(write, rival).length > 0;
}

/** Returns whether the order of two changes of a row matters, because one assigns a column that the other uses. */
function interferes(write: Write, rival: Write): boolean {
  if (!isSameRow(write, rival) || isInsert(rival)) return false;
  const { assigned, tested } = write.step.facts;
  const isDelete = (each: Write): boolean => isDone(each) && each.after === undefined;
  return (
    isDelete(write) ||
    isDelete(rival) ||
    changesAny(rival, assigned) ||
    changesAny(rival, tested) ||
    changesAny(write, rival.step.facts.tested)
  );
}

function isSameRow(write: Write, rival: Write): boolean {
  return isDone(write) ? write.key === rival.key : write.step.keys.has(rival.key);
}

/**
 * Returns the changes of `rival` that `write` overwrites. Timestamps are left out, because ORMs overwrite `updatedAt`
 * in every update. That changes only the kind of a race, because `interferes` counts them.
 */
function lostColumns(write: Write, rival: Write): readonly string[] {
  return changedColumns(rival).filter(
    (name) => write.step.facts.overwritten.has(name) && !isTimestamp(rival, name),
  );
}

function isTimestamp({ table }: Write, column: string): boolean {
  const type = table.columns.find(({ name }) => name === column)?.type.name;
  return type === 'timestamp' || type === 'timestamptz';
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
  return step.at < write.step.at && write.step.facts.tested.isSubsetOf(columns);
}

/** Returns the time of the first of `locks` that excludes one of `others`, or Infinity. */
function firstExclusion(locks: readonly Lock[], others: readonly Lock[]): number {
  const byName = new Map<string, Set<Lock['strength']>>();
  for (const { name, strength } of others)
    byName.set(name, (byName.get(name) ?? new Set()).add(strength));
  const isExcluded = ({ name, strength }: Lock): boolean =>
    [...(byName.get(name) ?? [])].some((other) => conflicts(strength, other));
  return locks.find(isExcluded)?.at ?? Infinity;
}

/** Compares two locks of the same object, by PostgreSQL's tables of conflicts. */
function conflicts(one: Lock['strength'], other: Lock['strength']): boolean {
  if (!isTableMode(one) && !isTableMode(other)) return excludes(one, other);
  if (one === other) return one !== 'RowExclusiveLock' && one !== 'ShareLock';
  return [one, other].some(
    (mode) => mode !== 'RowExclusiveLock' && mode !== 'ShareUpdateExclusiveLock',
  );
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
