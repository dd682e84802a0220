/** Functions and operators that query jsonb values with SQL/JSON paths. */
import { SqlError } from '../../errors/sql-error.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Value } from '../../types/datum.ts';
import { parseJsonPath } from '../../types/json/json-path-parser.ts';
import type { ParsedJsonPath } from '../../types/json/json-path-parser.ts';
import { JsonbNode } from '../../types/json/jsonb-node.ts';
import { JsonbWriter, parseJsonb } from '../../types/json/jsonb-writer.ts';
import { BOOL, JSONB, JSONPATH } from '../../types/sql-type.ts';
import { entry, setEntry } from '../function-entry.ts';
import type { FunctionEntry, SetEntry } from '../function-entry.ts';
import { copyOf } from './jsonb-change.ts';
import { PathEvaluator } from './path-evaluator.ts';
import { PathFailure, asNode } from './path-values.ts';
import { PatternCache } from '../text/pattern-cache.ts';
import { optional } from '../signature.ts';
import type { ReadContext } from '../../types/format-context.ts';

const pathCache = new PatternCache<ParsedJsonPath>();

export function parsedPath(text: string): ParsedJsonPath {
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
type PathArguments = [
  target: Uint8Array,
  path: string,
  vars: Uint8Array | null | undefined,
  isSilent: boolean | undefined,
  ctx: ReadContext,
];

function pathQueryOf(usesZone: boolean, ...args: PathArguments): PathQuery {
  const [target, path, vars = NO_VARIABLES, isSilent = false, ctx] = args;
  const variables = vars === null ? undefined : JsonbNode.of(vars);
  if (variables !== undefined && variables.kind !== 'object') {
    throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, '"vars" argument is not an object', {
      detail: 'Jsonpath parameters should be encoded as key-value pairs of "vars" object.',
    });
  }
  const input = { root: JsonbNode.of(target), variables, usesZone, ctx };
  return {
    evaluator: new PathEvaluator(parsedPath(path), input),
    isSilent,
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

function exists(question: PathQuery): boolean | null {
  return runPathQuery<boolean | null>(
    question,
    () => question.evaluator.hasValues(),
    () => null,
  );
}

function matches(question: PathQuery): boolean | null {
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

const PARAMETERS = [JSONB, JSONPATH, optional(JSONB), optional(BOOL)] as const;

const FORMS = [
  { suffix: '', usesZone: false, volatility: 'immutable' },
  { suffix: '_tz', usesZone: true, volatility: 'stable' },
] as const;

export const PATH_FUNCTIONS: readonly FunctionEntry[] = FORMS.flatMap(
  ({ suffix, usesZone, volatility }) => {
    const define = <T extends Value>(
      name: string,
      result: SqlType<T>,
      ask: (question: PathQuery) => NoInfer<T> | null,
    ): FunctionEntry =>
      entry(
        `jsonb_path_${name}${suffix}`,
        PARAMETERS,
        result,
        (...all) => ask(pathQueryOf(usesZone, ...all)),
        { volatility },
      );
    return [
      define('exists', BOOL, exists),
      define('match', BOOL, matches),
      define('query_array', JSONB, (question) => {
        const values = valuesOf(question).map(copyOf);
        return JsonbWriter.make((out) => out.array(values));
      }),
      define('query_first', JSONB, (question) => valuesOf(question)[0]?.datum ?? null),
    ];
  },
);

export const PATH_SETS: readonly SetEntry[] = FORMS.map(({ suffix, usesZone, volatility }) =>
  setEntry(
    `jsonb_path_query${suffix}`,
    PARAMETERS,
    JSONB,
    (...all) => valuesOf(pathQueryOf(usesZone, ...all)).map((value) => value.datum),
    { volatility },
  ),
);

/** Builds the operator `@?` or `@@`, which always suppresses path errors. */
const silently =
  (ask: (question: PathQuery) => boolean | null) =>
  (target: Uint8Array, path: string, ctx: ReadContext): boolean | null =>
    ask(pathQueryOf(false, target, path, null, true, ctx));

export const PATH_EXISTS = silently(exists);
export const PATH_MATCHES = silently(matches);
