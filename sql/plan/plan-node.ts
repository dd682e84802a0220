/**
 * Plan nodes: what a relation has become. Immutable, shared by all executions; `open` makes the operators of one. A
 * row has a slot for each of `columns`; slots that nobody needs may hold NULL.
 */
import type { Steps } from '../../src/base/steps.ts';
import type { ColumnId } from '../algebra/scalar.ts';
import type { Operator } from '../exec/operator.ts';
import type { Sieve } from '../exec/vectors/row-tests.ts';
import type { Row } from '../types/datum.ts';
import type { Frame } from '../compile/frame.ts';
import type { Explained } from './explained.ts';
import type { Spread } from './fragments/spread.ts';
import type { PointSource } from './point-plan.ts';

export interface PlanNode extends Explained {
  readonly columns: readonly ColumnId[];
  /** Rows it gives, roughly. */
  readonly rows: number;
  /** The rows come in the order that was wished for. */
  readonly isOrdered: boolean;
  readonly children: readonly PlanNode[];
  /** `sieve`: rows that do not pass it may be left out. */
  open(frame: Frame, sieve?: Sieve): Operator;
  /** Of a scan: instead of `open`, what is made of its rows where they are. */
  readonly spread?: Spread | undefined;
  /** As `open`, for what gives at most one row, as a plain call. Never with subqueries or functions that wait. */
  readonly point?: PointSource | undefined;
  /** The same for several frames at once, where each finds its rows by keys. */
  readonly lookUps?: LookUps | undefined;
}

/**
 * What `open` would give for each of the frames, in their order: for the first of them at least, and perhaps not for
 * all. Rows are made when they are asked for.
 */
export type LookUps = (frames: readonly Frame[]) => Steps<readonly (() => readonly Row[])[]>;
