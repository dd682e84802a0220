/** The interface through which DDL statements use their session. */
import type { NodeInfo } from '../../base/kv/kv-client.ts';
import type { SessionTxn, LockOptions } from '../../base/kv/kv-txn.ts';
import type { Steps } from '../../base/steps.ts';
import type {
  Descriptor,
  SequenceDescriptor,
  SequenceValue,
  TableDescriptor,
} from '../catalog/descriptors.ts';
import type { RoutineDescriptor } from '../catalog/routines/routines.ts';
import type { TxnCatalog } from '../catalog/store/txn-catalog.ts';
import type { DdlJournal } from './ddl-journal.ts';
import type { ObjectKinds } from './object-kind.ts';
import type { SqlState } from '../errors/sqlstate.ts';
import type { LockGuard } from '../exec/tables/lock-guard.ts';
import type { SchemaRows } from '../exec/tables/schema-rows.ts';
import type { ResetVariable, SetVariable } from '../parser/ast/ast-statement.ts';
import type { SchemaExpressions } from '../plan/schema-expressions.ts';
import type { ObjectIds } from './object-ids.ts';
import type { IndexBuild } from '../exec/indexes/index-filler.ts';
import type { RepeatedIds } from './repeated-ids.ts';
import type { SchemaEditor } from './schema-editor.ts';

/** The role whose privileges apply to a statement. */
export interface ActingUser {
  readonly oid: number;
  /** OID of the session user: the role that logged in, or the one chosen by SET SESSION AUTHORIZATION. */
  readonly sessionOid: number;
  /** The user name that the client sent at login. There may be no role with this name. */
  readonly login: string;
}

/** An index that is to be backfilled, with its name for messages. */
export interface NamedBuild extends IndexBuild {
  readonly name: string;
  /** Unlike the index id, the OID stays the same if another statement rebuilds the index. */
  readonly oid: number;
}

export interface SchemaPorts {
  /** The registry of object kinds. It is passed in, because the kinds are built on the editor. */
  readonly kinds: ObjectKinds;
  readonly catalog: TxnCatalog;
  readonly txn: SessionTxn;
  readonly lock: LockOptions;
  /** Schemas that are searched for an unqualified name, in order. */
  readonly searchPath: readonly string[];
  /**
   * The search path without the implicit temporary schema. New objects go into the first of these schemas that exists.
   * Defaults to `searchPath`.
   */
  readonly namedPath?: readonly string[];
  readonly rows: SchemaRows;
  /** If absent, every change to the rows of a `fenced_by` table is refused. */
  readonly lockGuard?: LockGuard | undefined;
  /** Creates the objects of the `coord` extension. Only the editor of a session has it. */
  readonly runCoordScript?: (editor: SchemaEditor) => Steps<void>;
  readonly expressions: SchemaExpressions;
  readonly objectIds: ObjectIds;
  readonly journal?: DdlJournal | undefined;
  /** Set if the statement runs several times, and must give its new objects the same ids each time. */
  readonly repeatedIds?: RepeatedIds | undefined;
  /** Whether a partitioned table may start to version its definition (RANGE-7). */
  readonly versionsDefinitions?: boolean;
  readonly clusterVersion: () => number;
  /** New objects then get no table lock. Each would cost a round trip, and no other transaction knows their ids. */
  readonly createsMany?: boolean;
  /** True if the statement goes on to fill its new table from a query. The table's lock must then advance the snapshot. */
  readonly fillsLater?: boolean;
  /** Set if the transaction has a copy (TXN-48). A refresh adds its view. */
  readonly copies?:
    | { readonly targetIds: Set<number>; releaseSnapshot(txn: SessionTxn): void }
    | undefined;
  /** Set while an extension's script runs. The objects that the script creates become members of the extension. */
  readonly extensionOid?: number | undefined;
  /**
   * Tables in inheritance trees whose changes have not been propagated to their children yet. Maps each table id to the
   * descriptor before the change. See inheritance-propagation.ts.
   */
  readonly unsettled: Map<number, TableDescriptor | undefined>;
  /**
   * The publications and tables whose changes may make tables refuse other writes than before. Maps each id to the
   * descriptor before the statement. See write-refusals.ts.
   */
  readonly republished: Map<number, Descriptor | undefined>;
  /** Collects the descriptor from before the statement for each id that it writes or removes (unsent-changes.ts). */
  readonly replaced?: Map<number, Descriptor | undefined> | undefined;
  uniqueInt(): bigint;
  nodes(): readonly NodeInfo[];
  /**
   * Schedules an index backfill to run after the transaction commits. If undefined, the backfill must run within the
   * transaction.
   */
  readonly buildLater: ((build: NamedBuild) => void) | undefined;
  /** Schedules a partition's move into its group, to run after the transaction commits. */
  readonly moveLater?: ((table: TableDescriptor) => void) | undefined;
  /** Returns whether the transaction has pending deferred constraint checks or triggers for the table. */
  hasPendingEvents(tableId: number): boolean;
  /** Runs `work`, and attaches `position` in the statement's text to any `SqlError` that it throws. */
  readonly at: <T>(position: number, work: () => T) => T;
  notice(sqlState: string, message: string, detail?: string): void;
  warn(sqlState: SqlState, message: string, hint?: string): void;
  readonly user: ActingUser;
  /** Waits for the turn at the serial ones of these tables, whose rows the statement is about to replace. */
  takeTurn(tables: readonly TableDescriptor[]): Steps<void>;
  /** Runs `truncate` between the BEFORE and AFTER TRUNCATE triggers of the tables. */
  truncating(tables: readonly TableDescriptor[], truncate: () => Steps<void>): Steps<void>;
  /** Validates the body of a routine that has just been written to the catalog, and throws if it is invalid. */
  checkBody(routine: RoutineDescriptor): Steps<void>;

  /**
   * Returns whether an outer statement is modifying the table's rows. That can happen when the DDL runs inside a
   * routine.
   */
  isChanging(tableId: number): boolean;
  /**
   * Fails with 42501 inside a security-restricted operation, in which a function must not change the session's state.
   */
  mustBeUnrestricted?(what: string): void;
  currentSetting(name: string): string;
  /**
   * Returns the name and value to store for a SET or RESET clause. An undefined value resets the setting to its
   * default.
   */
  settingOf(change: SetVariable | ResetVariable): {
    readonly name: string;
    readonly value: string | undefined;
  };
  timestampOf(text: string): bigint;
  randomBytes(count: number): Uint8Array;
  /** Yields to the event loop. */
  readonly pause: () => Promise<void>;
  /** Counts one object as processed, and yields to the event loop if the session's time slice is over. */
  yieldIfDue(): Steps<void>;
  /**
   * Returns the last value that any transaction took from the sequence. Closes the sequence's reserve of preallocated
   * values, if it has one.
   */
  lastNumber(sequence: SequenceDescriptor): Steps<SequenceValue>;
  /** Sets the state of a sequence that this transaction has written. */
  setLastNumber(sequence: SequenceDescriptor, value: SequenceValue): Steps<void>;
  /** Takes the stored state row of a sequence, and returns the row for a copy that continues from the same position. */
  copySequenceState(row: Uint8Array): Steps<Uint8Array>;
}
