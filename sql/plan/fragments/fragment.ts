/**
 * A fragment is the lowest part of a plan. It filters or aggregates many rows of one table and needs nothing else. It
 * can therefore run at the nodes that store the rows (base/kv/scan-programs.ts), one span at a time. Its columns
 * are identified by slot, and every value that is the same for all rows is a parameter.
 */
import type { AggregateCallRel, SortKeyRel } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { portableScalar } from '../../compile/scalar-codec.ts';
import type { Frame } from '../frame.ts';
import { NO_ROW } from '../../compile/frame.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import type { Datum } from '../../types/datum.ts';

type PartialCall = Pick<AggregateCallRel, 'aggregate' | 'args' | 'filter'>;

/** The computation applied to the rows that satisfy the conditions. */
export type Reduction =
  /** Returns the rows themselves. At most `limit` rows are needed from all spans together. */
  | { readonly kind: 'rows'; readonly limit: number | undefined }
  | { readonly kind: 'first'; readonly keys: readonly SortKeyRel[]; readonly limit: number }
  /** Returns one row per group: the grouping values, then the partial state of each call (partial-aggregates.ts). */
  | {
      readonly kind: 'groups';
      readonly groupBy: readonly Scalar[];
      readonly calls: readonly PartialCall[];
    };

export interface Fragment {
  /** The ordinal of the table column in each slot. */
  readonly ordinals: readonly number[];
  /** The filter conditions, in evaluation order. */
  readonly conditions: readonly Scalar[];
  readonly reduction: Reduction;
}

/** Translates the expressions of a plan into those of a fragment. The expressions must not wait or be volatile. */
export class FragmentScalars {
  readonly parameters: Datum[] = [];
  readonly #frame: Frame;

  constructor(frame: Frame) {
    this.#frame = frame;
  }

  /** Translates one expression. Parts that do not depend on the row are evaluated now and become parameters. */
  of(scalar: Scalar, env: RowEnv): Scalar {
    return portableScalar(
      scalar,
      (id) => env.slotOf(id),
      (part) => this.parameters.push(env.compile(part)(NO_ROW, this.#frame)) - 1,
    );
  }

  ofReduction(reduction: Reduction, env: RowEnv): Reduction {
    const of = (scalar: Scalar): Scalar => this.of(scalar, env);
    switch (reduction.kind) {
      case 'rows':
        return reduction;
      case 'first': {
        const keys = reduction.keys.map(({ expr, isDescending, isNullsFirst }) => {
          return { expr: of(expr), isDescending, isNullsFirst };
        });
        return { ...reduction, keys };
      }
      case 'groups': {
        const calls = reduction.calls.map(({ aggregate, args, filter }) => {
          return { aggregate, args: args.map(of), filter: filter && of(filter) };
        });
        return { kind: 'groups', groupBy: reduction.groupBy.map(of), calls };
      }
    }
  }
}

export function scalarsOfReduction(reduction: Reduction): readonly Scalar[] {
  if (reduction.kind === 'rows') return [];
  if (reduction.kind === 'first') return reduction.keys.map(({ expr }) => expr);
  const ofCalls = reduction.calls.flatMap(({ args, filter }) =>
    filter ? [...args, filter] : args,
  );
  return [...reduction.groupBy, ...ofCalls];
}
