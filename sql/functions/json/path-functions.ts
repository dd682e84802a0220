/** Functions and operators that query jsonb values with SQL/JSON paths. */
import { SqlError } from '../../errors/sql-error.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Datum } from '../../types/datum.ts';
import { parseJsonPath } from '../../types/json/json-path-parser.ts';
import type { ParsedJsonPath } from '../../types/json/json-path-parser.ts';
import { JsonbNode } from '../../types/json/jsonb-node.ts';
import { JsonbWriter, parseJsonb } from '../../types/json/jsonb-writer.ts';
import { BOOL, JSONB, JSONPATH } from '../../types/sql-type.ts';
import type { EvalContext } from '../eval-context.ts';
import { entry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import type { BinaryImpl } from '../function-types.ts';
import type { SetEntry } from '../set-functions.ts';
import { copyOf } from './jsonb-change.ts';
import { PathEvaluator } from './path-evaluator.ts';
import { PathFailure, asNode } from './path-values.ts';
import { PatternCache } from '../text/pattern-cache.ts';

const pathCache = new PatternCache<ParsedJsonPath>();

function pathOf(text: string): ParsedJsonPath {
  return pathCache.get(text) ?? pathCache.add(text, () => parseJsonPath(text));
}

const NO_VARIABLES = parseJsonb('{}');

interface PathQuery {
  readonly evaluator: PathEvaluator;
  readonly isSilent: boolean;
}

/**
 * Prepares a path query from the arguments `target`, `path`, `vars` and `silent`. The last two are optional. Operators
 * pass NULL for `vars`.
 */
function pathQueryOf(args: readonly Datum[], usesZone: boolean, ctx: EvalContext): PathQuery {
  const [target = null, path = null, vars = NO_VARIABLES, isSilent = false] = args;
  const variables = vars === null ? undefined : JsonbNode.of(vars);
  if (variables !== undefined && variables.kind !== 'object') {
    throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, '"vars" argument is not an object', {
      detail: 'Jsonpath parameters should be encoded as key-value pairs of "vars" object.',
    });
  }
  const input = { root: JsonbNode.of(target), variables, usesZone, ctx };
  return {
    evaluator: new PathEvaluator(pathOf(path as string), input),
    isSilent: isSilent === true,
  };
}

/**
 * Returns the result of `ask`. If the path fails in silent mode, returns the result of `otherwise` instead of throwing.
 */
function runPathQuery<T>({ isSilent }: PathQuery, ask: () => T, otherwise: () => T): T {
  try {
    return ask();
  } catch (error) {
    if (!(error instanceof PathFailure)) throw error;
    if (!isSilent) throw error.error;
    return otherwise();
  }
}

/** Returns all items that the path selects. In silent mode, an error ends the list and keeps the items found so far. */
function valuesOf(question: PathQuery): readonly JsonbNode[] {
  const found: JsonbNode[] = [];
  const gather = (): readonly JsonbNode[] => {
    for (const value of question.evaluator.values()) found.push(asNode(value));
    return found;
  };
  return runPathQuery(question, gather, () => found);
}

function exists(question: PathQuery): Datum {
  return runPathQuery<Datum>(
    question,
    () => question.evaluator.hasValues(),
    () => null,
  );
}

function matches(question: PathQuery): Datum {
  const [only, more] = valuesOf(question);
  if (more === undefined && (only?.kind === 'true' || only?.kind === 'false')) {
    return only.kind === 'true';
  }
  if ((more === undefined && only?.kind === 'null') || question.isSilent) return null;
  throw new SqlError(
    SQLSTATE.SINGLETON_SQL_JSON_ITEM_REQUIRED,
    'single boolean result is expected',
  );
}

const ARGUMENTS = [JSONB, JSONPATH, JSONB, BOOL];
const COUNTS = [2, 3, 4];

const FORMS = [
  { suffix: '', usesZone: false, volatility: 'immutable' },
  { suffix: '_tz', usesZone: true, volatility: 'stable' },
] as const;

export const PATH_FUNCTIONS: readonly FunctionEntry[] = FORMS.flatMap(
  ({ suffix, usesZone, volatility }) => {
    const define = (
      name: string,
      result: SqlType,
      ask: (question: PathQuery) => Datum,
    ): readonly FunctionEntry[] =>
      COUNTS.map((count) =>
        entry(
          `jsonb_path_${name}${suffix}`,
          ARGUMENTS.slice(0, count),
          result,
          (args, ctx) => ask(pathQueryOf(args, usesZone, ctx)),
          { volatility },
        ),
      );
    return [
      ...define('exists', BOOL, exists),
      ...define('match', BOOL, matches),
      ...define('query_array', JSONB, (question) => {
        const values = valuesOf(question).map(copyOf);
        return JsonbWriter.make((out) => out.array(values));
      }),
      ...define('query_first', JSONB, (question) => valuesOf(question)[0]?.datum ?? null),
    ];
  },
);

export const PATH_SETS: readonly SetEntry[] = FORMS.flatMap(({ suffix, usesZone, volatility }) =>
  COUNTS.map((count) => ({
    name: `jsonb_path_query${suffix}`,
    argTypes: ARGUMENTS.slice(0, count),
    resultType: JSONB,
    volatility,
    rows: (args, ctx) => valuesOf(pathQueryOf(args, usesZone, ctx)).map((value) => value.datum),
  })),
);

/** Builds the operator `@?` or `@@`, which always suppresses path errors. */
const silently =
  (ask: (question: PathQuery) => Datum): BinaryImpl =>
  (target, path, ctx) =>
    ask(pathQueryOf([target, path, null, true], false, ctx));

export const PATH_EXISTS = silently(exists);
export const PATH_MATCHES = silently(matches);
