/**
 * Finds the SQL and PL/pgSQL functions that work in PostgreSQL and would fail in Quorate. Creating a function does not
 * show that, because the names in its body are resolved only when it runs. Also finds the other objects, such as
 * defaults and views, with an expression that fails only when it is evaluated.
 */
import { SqlError } from '../../../../../sql/errors/sql-error.ts';
import { parseStatements } from '../../../../../sql/parser/parse.ts';
import type { EnclosingRoutine } from '../../../../../sql/parser/plpgsql/commands.ts';
import type { Names } from '../../../../../sql/parser/plpgsql/names.ts';
import { withName } from '../../../../../sql/parser/plpgsql/names.ts';
import { parseBody } from '../../../../../sql/parser/plpgsql/parse-body.ts';
import { asStatements } from '../../../../../sql/parser/standard-body.ts';
import type { Migration } from '../../migration.ts';
import { listed } from '../../migration.ts';
import { IS_USER_SCHEMA } from '../../relations.ts';
import type { DumpEntry } from '../../schema/dump-entries.ts';
import type { LoadedSchema } from '../../schema/load-schema.ts';
import type { Queries } from '../../server.ts';
import type { Finding } from '../findings.ts';
import { problem, shellArgument, warning } from '../findings.ts';
import type { Refusal, WalkOptions } from './body-walk.ts';
import { BodyWalk } from './body-walk.ts';
import { lateFailuresIn } from './late-failures.ts';
import { SourceCompiler } from './source-compiler.ts';
import type { NamedType, VariableType } from './standalone-sql.ts';
import { StatementTrial } from './statement-trial.ts';

const PG_PROC = '1255';
const PG_TRIGGER = '2620';
const REFUSALS_SHOWN_MAX = 5;

/** The body of a function in the SQL-standard form is compiled when the function is created. */
const FUNCTIONS = `
  SELECT p.oid, proname AS name, lanname AS language, prosrc AS body, prokind AS kind, proretset AS returns_set,
    format_type(prorettype, NULL) AS result,
    (SELECT substr(s, 13) FROM unnest(proconfig) s WHERE starts_with(s, 'search_path=')) AS path,
    (SELECT json_agg(json_build_array(proargnames[i], format_type(t, NULL), coalesce(proargmodes[i], 'i')) ORDER BY i)
     FROM unnest(coalesce(proallargtypes, proargtypes::oid[])) WITH ORDINALITY a (t, i)) AS parameters
  FROM pg_proc p JOIN pg_language l ON l.oid = prolang JOIN pg_namespace n ON n.oid = pronamespace
  WHERE ${IS_USER_SCHEMA} AND lanname IN ('sql', 'plpgsql') AND prosrc <> '' ORDER BY nspname, proname, p.oid`;
type FunctionRow = Record<
  'oid' | 'name' | 'language' | 'body' | 'kind' | 'returns_set' | 'result' | 'path' | 'parameters',
  string
>;

const TRIGGERS = `SELECT oid, tgfoid, tgrelid::regclass AS relation, tgoldtable, tgnewtable FROM pg_trigger
  WHERE NOT tgisinternal ORDER BY tgrelid::regclass::text, tgname`;
type TriggerRow = Record<'oid' | 'tgfoid' | 'relation' | 'tgoldtable' | 'tgnewtable', string>;

const TRIGGER_VARIABLES = Object.entries({
  tg_name: 'name',
  tg_when: 'text',
  tg_level: 'text',
  tg_op: 'text',
  tg_relid: 'oid',
  tg_relname: 'name',
  tg_table_name: 'name',
  tg_table_schema: 'name',
  tg_nargs: 'integer',
  tg_argv: 'text[]',
});

/** A polymorphic function is compiled for one choice of its types. */
const EXAMPLE_TYPES: readonly (readonly [RegExp, string])[] = [
  [/^any(?:element|nonarray|compatible|compatiblenonarray)$/, 'integer'],
  [/^any(?:compatible)?array$/, 'integer[]'],
  [/^any(?:compatible)?range$/, 'int4range'],
];

type Parameter = readonly [name: string | null, type: string, mode: string];

interface Context extends Pick<WalkOptions, 'trial' | 'typesByOid'> {
  readonly typesByName: ReadonlyMap<string, NamedType>;
}

/** `transaction` has created the schema in Quorate. The problems of the `accepted` functions become warnings. */
export async function checkFunctions(
  { postgres, signal, progress }: Pick<Migration, 'postgres' | 'signal' | 'progress'>,
  transaction: Queries,
  { created, refused }: Pick<LoadedSchema, 'created' | 'refused'>,
  accepted: readonly string[],
): Promise<Finding[]> {
  const objects = new Map(created.map(({ catalog, oid, object }) => [`${catalog} ${oid}`, object]));
  const functions = await postgres.rows<keyof FunctionRow>(FUNCTIONS);
  const triggers = (await postgres.rows<keyof TriggerRow>(TRIGGERS)).filter(({ oid }) =>
    objects.has(`${PG_TRIGGER} ${oid}`),
  );
  const defaultPath = await searchPathOf(postgres);
  const typesByOid = await listTypes(transaction);
  const typesByName = new Map([...typesByOid.values()].map((type) => [type.name, type]));
  // The report already has the cause of an error about a refused object.
  const missing = new Set(refused.map(({ object }) => /([^ .(]+)(?:\(.*)?$/.exec(object)?.[1]));
  const isNew = ({ reason, code }: Refusal): boolean =>
    !/^42(?:P01|883|704)$/.test(code) || !reason.split(/[ ".(]/).some((word) => missing.has(word));

  return postgres.withSession(signal, async (source) => {
    const trial = new StatementTrial(await SourceCompiler.open(source), transaction);
    const context = { trial, typesByOid, typesByName };
    const findings = await trial.within('', () => checkDefinitions(trial, created, accepted));
    for (const [i, row] of functions.entries()) {
      const object = objects.get(`${PG_PROC} ${row.oid}`);
      if (object === undefined) continue;
      progress.showText(`Compiling the functions: ${i} of ${functions.length}`);
      const uses = row.result === 'trigger' ? usesOf(row, triggers) : [undefined];
      // For each refusal, the tables of the triggers for which it occurs.
      const refusals = new Map<string, string[]>();
      let isIncomplete = false;
      for (const trigger of uses) {
        const path = row.path || defaultPath;
        const walk = await trial.within(path, () => walkBody(context, row, trigger));
        isIncomplete ||= walk.isIncomplete;
        for (const { place, reason, code } of walk.refusals.filter(isNew)) {
          const text = `${place}: ${reason} (${code})`;
          refusals.set(text, (refusals.get(text) ?? []).concat(trigger?.relation ?? []));
        }
      }
      if (refusals.size > 0) findings.push(refusalOf(object, refusals, accepted.includes(object)));
      if (!isIncomplete) continue;
      const text =
        'Some statements cannot be checked before they run, such as dynamic SQL, DDL, or a query of a missing table.';
      findings.push(warning(object, text, 'Test the function in Quorate.'));
    }
    return findings;
  });
}

async function checkDefinitions(
  trial: StatementTrial,
  entries: readonly DumpEntry[],
  accepted: readonly string[],
): Promise<Finding[]> {
  const findings: Finding[] = [];
  for (const { object, statements } of entries) {
    const failures = await lateFailuresIn(statements.map(treesOf), trial);
    if (failures.length === 0) continue;
    const refusals = new Map(failures.map(({ reason, code }) => [`${reason} (${code})`, []]));
    findings.push(refusalOf(object, refusals, accepted.includes(object)));
  }
  return findings;
}

/** Returns the syntax trees of a definition, including that of a function's body in the SQL-standard form. */
function treesOf(sql: string): object[] {
  return parseStatements(sql).flatMap(({ statement }) =>
    statement.kind === 'create routine' && statement.standardBody !== undefined
      ? [statement, ...treesOf(asStatements(statement.standardBody))]
      : statement,
  );
}

/** Returns the application's search path, followed by all schemas, which a role's own path may include. */
async function searchPathOf(postgres: Queries): Promise<string> {
  const path = await postgres.value("SELECT reset_val FROM pg_settings WHERE name = 'search_path'");
  const schemas = await postgres.values(
    `SELECT quote_ident(nspname) FROM pg_namespace n WHERE ${IS_USER_SCHEMA} ORDER BY nspname`,
  );
  return [path || '""', ...schemas].join(', ');
}

async function listTypes(quorate: Queries): Promise<Map<number, NamedType>> {
  const rows = await quorate.rows<'oid' | 'name' | 'typtype'>(
    "SELECT oid, format_type(oid, NULL) AS name, typtype FROM pg_type WHERE typtype <> 'p'",
  );
  return new Map(
    rows.map(({ oid, name, typtype }) => [Number(oid), { name, isRow: typtype === 'c' }]),
  );
}

/** Returns one trigger for each table and set of transition tables with which the function runs. */
function usesOf({ oid }: FunctionRow, triggers: readonly TriggerRow[]): TriggerRow[] {
  const own = triggers.filter(({ tgfoid }) => tgfoid === oid);
  return [
    ...new Map(own.map((t) => [[t.relation, t.tgoldtable, t.tgnewtable].join('\0'), t])).values(),
  ];
}

async function walkBody(
  context: Context,
  row: FunctionRow,
  trigger: TriggerRow | undefined,
): Promise<BodyWalk> {
  const parameters = JSON.parse(row.parameters || '[]') as readonly Parameter[];
  const isSql = row.language === 'sql';
  const types = new Map<number, VariableType>();
  let names: Names;
  let slotCount = 0;
  const declare = (written: string, ...aliases: readonly string[]): void => {
    const variable = { slot: slotCount++, name: aliases[0] ?? '' };
    const example = EXAMPLE_TYPES.find(([pattern]) => pattern.test(written))?.[1];
    const type = context.typesByName.get(example ?? written);
    if (type !== undefined) types.set(variable.slot, type);
    for (const alias of aliases) names = withName(names, row.name, variable, alias);
  };
  if (trigger !== undefined) {
    for (const name of ['new', 'old']) declare(trigger.relation, name);
    for (const [name, type] of TRIGGER_VARIABLES) declare(type, name);
  }
  if (row.result === 'event_trigger')
    for (const name of ['tg_event', 'tg_tag']) declare('text', name);
  for (const [name, type, mode] of parameters)
    if (!isSql || !'ot'.includes(mode)) declare(type, `$${slotCount + 1}`, ...(name ? [name] : []));
  if (!isSql) {
    declare('boolean', 'found');
    declare(row.result, '$0');
  }
  const transitionTables = new Map(
    trigger && [trigger.tgoldtable, trigger.tgnewtable].map((name) => [name, trigger.relation]),
  );
  const walk = new BodyWalk({
    ...context,
    types,
    transitionTables,
    isTrigger: trigger !== undefined,
  });
  try {
    const enclosing = {
      names,
      slotCount,
      returns: returnsOf(row, parameters),
      returnsSet: row.returns_set === 't',
    };
    await (isSql ? walk.script(row.body, names) : walk.block(parseBody(row.body, enclosing).block));
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    const line = Array.from(row.body)
      .slice(0, error.position ?? 0)
      .join('')
      .split('\n').length;
    walk.refusals.push({ place: `line ${line}`, reason: error.message, code: error.sqlState });
  }
  return walk;
}

function returnsOf(
  { kind, result }: FunctionRow,
  parameters: readonly Parameter[],
): EnclosingRoutine['returns'] {
  if (kind === 'p') return 'procedure';
  if (parameters.some(([, , mode]) => 'obt'.includes(mode))) return 'outputs';
  return result === 'void' || result === 'event_trigger' ? 'void' : 'value';
}

function refusalOf(
  object: string,
  refusals: ReadonlyMap<string, readonly string[]>,
  isAccepted: boolean,
): Finding {
  const lines = [...refusals].map(([text, tables]) =>
    tables.length === 0 ? text : `${text}, in a trigger on ${listed([...new Set(tables)])}`,
  );
  const more = lines.length - REFUSALS_SHOWN_MAX;
  const text = [
    `The ${object} would fail in Quorate:`,
    ...lines.slice(0, REFUSALS_SHOWN_MAX).map((line) => `  ${line}`),
    ...(more > 0 ? [`  and ${more} more`] : []),
  ].join('\n');
  if (isAccepted) return warning(object, text, 'The application must not reach these statements.');
  const accept = `--accept ${shellArgument(object)}`;
  const advice = `Change it in PostgreSQL, leave it behind with --skip, or copy it anyway with ${accept}.`;
  return problem(object, text, advice);
}
