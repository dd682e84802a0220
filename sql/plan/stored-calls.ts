/**
 * Runs the functions that a table's indexes, generated columns and partition key call. They run synchronously, without
 * a session, and give the same result on every node. They may use variables, loops, exception handlers and queries that
 * read no table. Names resolve to the copies embedded in the table's descriptor. A call never yields, so its work is
 * limited by a step count that does not depend on the machine.
 */
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import type { Work } from '../../base/work.ts';
import { runToCompletion } from '../../base/work.ts';
import { BindContext } from '../binder/bind-context.ts';
import { ParameterTypes } from '../binder/parameters.ts';
import { bindQuery } from '../binder/queries/query.ts';
import type { Variables } from '../binder/variables.ts';
import type { CatalogNames } from '../catalog/catalog-names.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import { typesEmbeddedIn } from '../catalog/types/embedded-types.ts';
import type { RoutineCall } from '../algebra/routine-call.ts';
import { embeddedConfigurationLookup } from '../catalog/types/search-objects.ts';
import { FOLD_CONTEXT } from '../compile/fold-context.ts';
import { checkerOf, contextOf } from '../compile/row-expressions.ts';
import { SqlError, notSupported } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { evaluatingWhile } from '../exec/evaluation-wait.ts';
import { MemoryBudget, datumBytes } from '../exec/memory-budget.ts';
import type { Batch, Operator } from '../exec/operator.ts';
import { nativeRoutine } from '../extensions/all-extensions.ts';
import type { RoutineContext } from '../algebra/evaluation-types.ts';
import type { EvalContext } from '../functions/eval-context.ts';
import { parseStatements } from '../parser/parse.ts';
import type {
  CachedBinding,
  MemoryCharge,
  NestedRows,
  NestedStatement,
  RoutineHost,
  StatementText,
  Subtransaction,
} from '../routines/host.ts';
import { DEFAULT_OPTIONS } from '../routines/language-options.ts';
import { activationOf } from '../routines/programs.ts';
import { listArray } from '../types/arrays/array.ts';
import type { Datum, Row } from '../types/datum.ts';
import { DEFAULT_FORMAT } from '../types/format-context.ts';
import type { Execution } from './execution.ts';
import { keepNoVersions } from './execution.ts';
import type { Plan, PlanRequest } from './statement-planner.ts';
import type { ParsedStatement } from '../parser/ast/ast-statement.ts';

/** Work limit for one call from a table's expression, including nested calls. One instruction counts as 1. */
const WORK_MAX = 200_000;
const QUERY_WORK = 50;
/** Work charged each time an operator reads the clock, which it does every few dozen rows. */
const ROWS_WORK = 20;
const DEPTH_MAX = 50;
const MEMORY = { workMemBytes: 64 << 20 };
/**
 * SQLSTATE classes that handlers may not catch, because running without a session can itself cause these errors.
 * Catching one could give a different result than the same call in a session.
 */
const NOT_CAUGHT = /^(0A|42|53|54|XX)/;

const NOTHING_TO_UNDO: Subtransaction = { release: () => undefined, rollback: () => undefined };

function refuse(): never {
  throw notSupported(
    'a function in an index or a generated column cannot access tables or session state',
    'The result must depend only on the arguments. The function can run queries, but cannot read the clock, settings or object names.',
  );
}

/**
 * Returns a context that offers only the default formats and `callRoutine`. Reading any other property throws 0A000.
 */
function contextWith(callRoutine: RoutineContext['callRoutine']): EvalContext {
  const context = { ...DEFAULT_FORMAT, callRoutine };
  for (const name of Object.keys(FOLD_CONTEXT)) {
    if (!(name in context)) Object.defineProperty(context, name, { get: refuse });
  }
  return context as EvalContext;
}

function runSynchronously<T>(steps: Steps<T>): T {
  const step = steps.next();
  return step.done === true ? step.value : refuse();
}

export class StoredCalls implements RoutineHost {
  readonly evalContext = contextWith((call, args) => this.#call(call, args));
  readonly options = DEFAULT_OPTIONS;
  readonly epoch = 0;
  readonly #catalog: CatalogNames;
  readonly #plan: (request: PlanRequest) => Work<Plan>;
  readonly #signal = new AbortController().signal;
  #depth = 0;
  #work = 0;

  constructor(table: TableDescriptor, plan: (request: PlanRequest) => Work<Plan>) {
    const { catalog } = contextOf(
      '',
      typesEmbeddedIn(table),
      [],
      embeddedConfigurationLookup(table),
      table.collation,
    );
    this.#catalog = {
      ...catalog,
      relation: refuse,
      // A user-defined operator is embedded for another expression. A body has no dependency or privilege check for it.
      routines: (schema, name) =>
        (catalog.routines?.(schema, name) ?? []).filter(
          (each) => each.word !== 'operator' || nativeRoutine(each),
        ),
    };
    this.#plan = plan;
  }

  #call(call: RoutineCall, args: readonly Datum[]): Datum {
    if (this.#depth === 0) this.#work = 0;
    if (this.#depth >= DEPTH_MAX) {
      throw new SqlError(SQLSTATE.STATEMENT_TOO_COMPLEX, 'stack depth limit exceeded', {
        hint: `Function calls in an index or a generated column can be nested at most ${DEPTH_MAX} levels deep.`,
      });
    }
    const activation = activationOf(this, call, args);
    this.#depth++;
    try {
      runSynchronously(activation.run());
    } finally {
      this.#depth--;
    }
    return call.routine.returnsSet ? listArray(activation.rows) : activation.result;
  }

  #count(work: number): void {
    this.#work += work;
    if (this.#work <= WORK_MAX) return;
    const message = 'a function in an index or a generated column takes too many steps for one row';
    throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message);
  }

  readonly #pace = {
    isDue: (): boolean => {
      this.#count(1);
      return false;
    },
    yieldNow: refuse,
    spentMs: (): number => {
      this.#count(ROWS_WORK);
      return 0;
    },
  };

  repeat(step: () => boolean): Steps<void> {
    return evaluatingWhile(step, this.#pace);
  }

  once<T>(steps: () => Steps<T>): T {
    return runSynchronously(steps());
  }

  firstResult(compute: () => Datum): Datum {
    return compute();
  }

  bind<T>(
    text: string,
    variables: Variables,
    use: (ctx: BindContext) => T,
  ): Steps<CachedBinding<T>> {
    const parameters = new ParameterTypes(variables.types);
    const names = { catalog: this.#catalog, parameters, variables, evalContext: FOLD_CONTEXT };
    const ctx = new BindContext({ ...names, text, bindQuery, checkerOf, isInlining: false });
    return wait({ value: use(ctx), basis: this });
  }

  plan({ text, parsed }: StatementText, variables: Variables): Steps<CachedBinding<Plan>> {
    const { statement } = parsed;
    if (statement.kind !== 'query') return refuse();
    const names = { catalog: this.#catalog, parameterTypes: variables.types, variables };
    const plan = runToCompletion(
      this.#plan({ ...names, text, statement, evalContext: FOLD_CONTEXT }),
    );
    return wait({ value: plan, basis: this });
  }

  isValid({ basis }: CachedBinding<unknown>): boolean {
    return basis === this;
  }

  *execute(statement: NestedStatement<Plan>): Steps<NestedRows> {
    this.#count(QUERY_WORK);
    if (statement.parsed.statement.kind !== 'query') refuse();
    const plan = yield* statement.plan(false);
    const { rows } = (yield* plan.open(this.#execution(statement.parameters))) ?? refuse();
    return new QueryRows(plan.columns, rows);
  }

  #execution(parameters: readonly Datum[]): Execution {
    return {
      signal: this.#signal,
      workMemBytes: MEMORY.workMemBytes,
      pause: () => undefined,
      slice: this.#pace,
      parameters,
      evalContext: this.evalContext,
      kv: {
        latestGet: refuse,
        latestScan: refuse,
        largeValues: refuse,
        keepVersions: keepNoVersions,
        uniqueInt: refuse,
      },
      txn: undefined,
      openSystemRows: refuse,
      lock: { strength: 'update', wait: 'nowait', timeoutMs: 0 },
      isInBlock: false,
      isOneOfMany: false,
      get related(): never {
        return refuse();
      },
    };
  }

  subtransaction(): Subtransaction {
    return NOTHING_TO_UNDO;
  }

  catchable(error: unknown): SqlError | undefined {
    return error instanceof SqlError && !NOT_CAUGHT.test(error.sqlState) ? error : undefined;
  }

  parse(text: string): Steps<readonly ParsedStatement[]> {
    return wait(parseStatements(text));
  }

  writeBuffered(): void {
    // These functions write no rows.
  }

  notice(): void {
    // There is no client to send the notice to.
  }

  newMemoryCharge(): MemoryCharge {
    return new MemoryBudget('function', MEMORY);
  }

  readonly waitFor = runSynchronously;
  readonly bytesOf = datumBytes;
  readonly perform = refuse;
  readonly endTransaction = refuse;
  readonly cursorName = refuse;
  readonly closeCursor = refuse;
  readonly callStack = refuse;
}

class QueryRows implements NestedRows {
  readonly columns: NestedRows['columns'];
  readonly changed = undefined;
  readonly #rows: Operator;
  #batch: Batch | undefined = [];
  #at = 0;

  constructor(columns: NestedRows['columns'], rows: Operator) {
    this.columns = columns;
    this.#rows = rows;
  }

  *next(): Steps<Row | undefined> {
    while (this.#batch !== undefined && this.#at >= this.#batch.length) {
      this.#batch = yield* this.#rows.next();
      this.#at = 0;
    }
    return this.#batch?.[this.#at++];
  }

  close(): void {
    this.#rows.close();
  }
}
