/**
 * Runs the queries that built-in functions, such as those of `tablefunc`, receive as text. They run like the queries of
 * a user-defined STABLE function.
 */
import type { Steps } from '../../../base/steps.ts';
import type { Variables } from '../../binder/variables.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { evaluating } from '../../exec/evaluation-wait.ts';
import { rowBytes } from '../../exec/memory-budget.ts';
import { Yielder } from '../../exec/operator.ts';
import type { QueryResult, QueryingWork, TextRow } from '../../functions/eval-context.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { MemoryCharge, NestedRows, StatementText } from '../../routines/host.ts';
import { outcomeOf } from '../../routines/statement.ts';
import { encodeText } from '../../types/text-format.ts';
import { parsedText } from '../run/long-texts.ts';
import { plannedOf } from '../../parser/planned-statement.ts';
import type { SessionContext } from '../state/session-context.ts';
import { planCacheable } from './cached-bindings.ts';
import type { Caller } from './nested-statements.ts';
import { runPlanned } from './nested-statements.ts';

const DEPTH_MAX = 8;
const NO_VARIABLES: Variables = { types: [], conflict: 'use_column', named: () => undefined };

export class NestedQueries {
  readonly #ctx: SessionContext;
  readonly #yielder: Yielder;
  #depth = 0;

  constructor(ctx: SessionContext) {
    this.#ctx = ctx;
    this.#yielder = new Yielder(ctx);
  }

  /**
   * Runs `work`, and executes each query that it asks for. All result rows are charged to `held` until the work ends.
   */
  *answer<T>(work: QueryingWork<T>, caller: Caller, held: MemoryCharge): Steps<T> {
    if (this.#depth >= DEPTH_MAX) {
      throw new SqlError(SQLSTATE.STATEMENT_TOO_COMPLEX, 'stack depth limit exceeded', {
        hint: `Functions that take a query as an argument can be nested at most ${DEPTH_MAX} levels deep.`,
      });
    }
    this.#depth++;
    try {
      let step = work.next();
      while (step.done !== true) {
        if (this.#yielder.isDue()) yield* this.#yielder.yieldNow();
        step = work.next(yield* this.#result(step.value, caller, held));
      }
      return step.value;
    } finally {
      this.#depth--;
      held.reset();
    }
  }

  *#result(text: string, caller: Caller, held: MemoryCharge): Steps<QueryResult> {
    const rows: TextRow[] = [];
    const query = { text, open: () => this.#open(text, caller) };
    const { columns = [] } = yield* outcomeOf(query, Infinity, 0, function* (row, fields) {
      const texts = yield* evaluating(() =>
        fields.map(({ type }, i) => {
          const value = row[i] ?? null;
          return value === null ? null : encodeText(type, value, caller.evalContext);
        }),
      );
      held.add(rowBytes(texts));
      rows.push(texts);
    });
    return { columns, rows };
  }

  *#open(text: string, caller: Caller): Steps<NestedRows> {
    const ctx = this.#ctx;
    const [parsed, ...more] = yield* parsedText(ctx, text);
    if (parsed === undefined || more.length > 0 || plannedOf(parsed.statement) === undefined) {
      throw notSupported('the query argument of this function must be a single query');
    }
    const plan = (): Steps<Plan> => planOf(ctx, { text, parsed });
    const variables = (): Variables => NO_VARIABLES;
    const statement = { text, parsed, variables, plan, parameters: [], isInterleaved: false };
    return yield* runPlanned(ctx, statement, caller);
  }
}

function* planOf(ctx: SessionContext, statement: StatementText): Steps<Plan> {
  return (yield* planCacheable(ctx, statement, NO_VARIABLES)).value;
}
