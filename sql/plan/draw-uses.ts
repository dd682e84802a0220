/** What the rules for sequence numbers and clock readings must know about a whole statement (TXN-41, TXN-42). */
import type { Rel } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { isVolatileRel, relsIn, someInRel, someScalar } from '../algebra/walk.ts';
import type { Calls } from '../binder/bind-context.ts';
import { type TableDescriptor, storageIdOf } from '../catalog/descriptors.ts';
import { replayRuleOf } from '../functions/replay-rules.ts';
import { indexPrefix } from '../../base/kv/keyspace.ts';
import type { Key } from '../../base/span.ts';
import { tablesOf } from '../catalog/partitions/inheritance-tree.ts';
import type { SqlType } from '../types/sql-type.ts';
import { tableOf } from './changes/change-plan.ts';

export interface DrawUses {
  /** True if it may draw a value that earlier locks keep in order. `now()` precedes all locks, so it does not count. */
  readonly followsLocks: boolean;
  /** True if it changes or locks rows, and reads other rows than those. */
  readonly readsOtherRows: boolean;
  /** True if it also has a date or time that is not a column, such as a parameter. That may be an earlier clock reading. */
  readonly handlesTimes: boolean;
  /** True if its only effects are its response and its locks. */
  readonly isPure: boolean;
  /** True if it only inspects the server or signals sessions, so that it needs no turn. */
  readonly isMonitoring: boolean;
  /** True if it changes rows, and has a user's function in a FROM clause, which may read any table. */
  readonly readsRoutine: boolean;
  /** If it changes rows, the ids of the tables that it scans without AS OF SYSTEM TIME. */
  readonly presentIds: ReadonlySet<number>;
  /** The tables whose rows it changes or locks. */
  readonly targets: readonly TableDescriptor[];
  /** The scanned tables by storage id. If it locks every row that it takes from one, the value is the prefix of its rows. */
  readonly scans: ReadonlyMap<number, Key | undefined>;
}

export function drawUsesOf(rel: Rel, tables: readonly TableDescriptor[], calls: Calls): DrawUses {
  const parts = relsIn(rel);
  const changes = parts.flatMap((part) => (part.kind === 'change' ? part.change.kind : []));
  const scanCount = parts.filter(({ kind }) => kind === 'scan').length;
  const isChange = changes.length > 0;
  const targetCount = isChange
    ? changes.filter((kind) => kind !== 'insert').length
    : parts.flatMap((part) => (part.kind === 'lock' ? part.targets : [])).length;
  const callsStable =
    calls === 'stable' ||
    (calls === 'volatile' && someInRel(rel, (each) => someScalar(each, isStableRoutine)));
  const readsOtherRows = (isChange || targetCount > 0) && (scanCount > targetCount || callsStable);
  const runsRoutines =
    calls !== 'nothing' || (isChange && tables.some(({ triggers = [] }) => triggers.length > 0));
  return {
    followsLocks: runsRoutines || someInRel(rel, (each) => someScalar(each, isOrderedByLocks)),
    readsOtherRows,
    handlesTimes: readsOtherRows && someInRel(rel, (each) => someScalar(each, isComputedTime)),
    isPure: !isChange && !runsRoutines && !isVolatileRel(rel),
    isMonitoring: tables.length === 0 && !runsRoutines && isMonitoring(rel, parts),
    readsRoutine:
      isChange &&
      parts.some(
        (part) => part.kind === 'function' && part.calls.some(({ fn }) => fn.routine !== undefined),
      ),
    presentIds: isChange ? presentIdsOf(parts) : NO_IDS,
    targets: parts.flatMap(targetsOf),
    scans: scansOf(parts),
  };
}

const NO_IDS: ReadonlySet<number> = new Set();

function presentIdsOf(parts: readonly Rel[]): ReadonlySet<number> {
  const tables = parts.flatMap((part) =>
    part.kind === 'scan' && part.asOf === undefined ? tablesOf(part) : [],
  );
  return tables.length === 0 ? NO_IDS : new Set(tables.map(({ id }) => id));
}

function targetsOf(part: Rel): readonly TableDescriptor[] {
  if (part.kind === 'lock') return part.targets.map(({ table }) => table);
  return part.kind === 'change' ? [tableOf(part.change)] : [];
}

const SERVER_FUNCTIONS = /^(pg_(?!sleep)|quorate_|version$)/;
/** The functions that take locks or numbers, or use stored data. */
const ORDERED_FUNCTIONS =
  /advisory|^(lo_|loread$|lowrite$|nextval$|setval$|txid_current$|pg_current_xact_id$)/;

/** The statement has no user's table, so its scans are of system catalogs. */
function isMonitoring(rel: Rel, parts: readonly Rel[]): boolean {
  const calls = (names: RegExp): boolean =>
    parts.some(
      (part) => part.kind === 'function' && part.calls.some(({ fn }) => names.test(fn.name)),
    ) ||
    someInRel(rel, (each) =>
      someScalar(each, (part) => part.kind === 'call' && names.test(part.fn.name)),
    );
  return (
    (parts.some(({ kind }) => kind === 'scan') || calls(SERVER_FUNCTIONS)) &&
    !calls(ORDERED_FUNCTIONS)
  );
}

function scansOf(parts: readonly Rel[]): DrawUses['scans'] {
  // MERGE also depends on the rows that it does not find.
  const isMerge = parts.some((part) => part.kind === 'change' && part.change.kind === 'merge');
  const targets = parts.flatMap((part) => (part.kind === 'lock' && !isMerge ? part.targets : []));
  const scans = new Map<number, Key | undefined>();
  for (const part of parts) {
    if (part.kind !== 'scan') continue;
    const isLocked = targets.some(({ keyColumn }) => keyColumn.id === part.keyColumn.id);
    for (const table of tablesOf(part)) {
      const id = storageIdOf(table);
      if (!isLocked) scans.set(id, undefined);
      else if (!scans.has(id)) scans.set(id, indexPrefix(id, table.primary.id));
    }
  }
  return scans;
}

function isStableRoutine(scalar: Scalar): boolean {
  return (
    scalar.kind === 'call' && scalar.fn.routine !== undefined && scalar.fn.volatility === 'stable'
  );
}

function isComputedTime({ kind, type }: Scalar): boolean {
  return kind !== 'column' && isTemporalType(type);
}

export function isTemporalType(type: SqlType): boolean {
  return /^(date|time)/.test((type.subtype ?? type).name);
}

function isOrderedByLocks(scalar: Scalar): boolean {
  if (scalar.kind !== 'call') return false;
  const { snapshot } = replayRuleOf(scalar.fn);
  return (
    snapshot === 'sequence' || snapshot === 'clock' || scalar.fn.name === 'statement_timestamp'
  );
}
