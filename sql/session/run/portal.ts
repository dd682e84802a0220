/**
 * A portal is a prepared statement with its parameters bound, plus its remaining rows if it was suspended at a row
 * limit. A cursor is a portal created by DECLARE.
 */
import type { BoundParameters } from './bound-parameters.ts';
import type { CursorRows } from './cursor-rows.ts';
import type { PreparedStatement } from './prepared-statement.ts';
import type { ResultColumn } from '../../types/result-column.ts';
import type { CursorKey, Plan } from '../../plan/statement-planner.ts';
import type { RowStream } from './row-stream.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';

/** The text and options of a DECLARE statement. */
export interface Declared {
  readonly text: string;
  readonly isHeld: boolean;
  readonly isBinary: boolean;
  readonly createdMicros: bigint;
}

interface TableKey extends CursorKey {
  readonly table: TableDescriptor;
}

const NO_KEYS: readonly TableKey[] = [];

export class Portal {
  readonly name: string;
  prepared: PreparedStatement;
  parameters: BoundParameters;
  readonly declared: Declared | undefined;
  /** True while the portal is executing. It must not be closed during that time. */
  isRunning = false;
  /** How often FETCH, MOVE or CLOSE has been applied to the portal. */
  uses = 0;
  /** False once the transaction of a cursor WITH HOLD has committed. */
  isOfTransaction = true;
  rows: RowStream | undefined;
  columns: readonly ResultColumn[] | undefined;
  /** Identifies the table rows behind each result row, for WHERE CURRENT OF. */
  keys: readonly TableKey[] = NO_KEYS;
  /** Set once the portal is used as a cursor, through DECLARE or FETCH. */
  cursor: CursorRows | undefined;
  /** True once all rows have been returned. Executing the portal again returns none. */
  isDone = false;
  /** The plan, if the portal has run to completion as a row program. */
  programPlan: Plan | undefined;
  onClose: (() => void) | undefined;

  constructor(
    name: string,
    prepared: PreparedStatement,
    parameters: BoundParameters,
    declared?: Declared,
  ) {
    this.name = name;
    this.prepared = prepared;
    this.parameters = parameters;
    this.declared = declared;
  }

  open(
    opened: { readonly rows: RowStream; readonly columns: readonly ResultColumn[] | undefined },
    cursor?: CursorRows,
  ): void {
    this.rows = opened.rows;
    this.columns = opened.columns;
    this.cursor = cursor;
  }

  /** Replaces the unnamed portal in place. It must not have been declared, and nothing refers to it between messages. */
  rebind(prepared: PreparedStatement, parameters: BoundParameters): void {
    this.close();
    this.prepared = prepared;
    this.parameters = parameters;
    this.isDone = false;
    this.uses = 0;
    this.keys = NO_KEYS;
    this.columns = this.programPlan = this.onClose = undefined;
  }

  /** Resets the portal to its unexecuted state, for a retry of its transaction. */
  restart(): void {
    this.close();
    this.isDone = false;
    this.programPlan = undefined;
  }

  close(): void {
    this.cursor?.close();
    this.cursor = undefined;
    this.rows?.close();
    this.rows = undefined;
    this.onClose?.();
  }
}
