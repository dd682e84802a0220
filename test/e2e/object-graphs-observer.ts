/** Observes one server for the object graph test. Every observation is a list of text lines, in no particular order. */
import pg from 'pg';
import { namesIn } from './object-graphs-builder.ts';

export interface Outcome {
  readonly context?: string | undefined;
  /** The SQLSTATE and message, if the statement failed. */
  readonly error: string | undefined;
  /** The lines of the error's detail and of the notices, and the rows. */
  readonly lines: readonly string[];
}

const AS_TEXT = { getTypeParser: () => (text: string) => text };
const FIRST_USER_OID = 16_384;

const owner = (column: string): string => `' owner ', pg_get_userbyid(${column})`;

const inSchema = (catalog: string, prefix: string, kind: string): string =>
  `select concat(${kind}, ' ', ${prefix}namespace::regnamespace, '.', ${prefix}name, ${owner(`${prefix}owner`)})
   from ${catalog} where oid >= ${FIRST_USER_OID}`;

const OBJECTS = [
  inSchema('pg_class', 'rel', `'relation ', relkind`),
  inSchema('pg_type', 'typ', `'type ', typtype`),
  inSchema('pg_proc', 'pro', `'routine ', prokind`),
  inSchema('pg_operator', 'opr', `'operator'`),
  inSchema('pg_collation', 'coll', `'collation'`),
  inSchema('pg_ts_config', 'cfg', `'configuration'`),
  inSchema('pg_ts_dict', 'dict', `'dictionary'`),
  `select concat('schema ', nspname, ${owner('nspowner')}) from pg_namespace`,
  `select concat('role ', rolname) from pg_roles`,
  `select concat('extension ', extname) from pg_extension`,
  `select concat('subscription ', subname, ${owner('subowner')}) from pg_subscription`,
  `select concat('statistics ', stxname) from pg_statistic_ext`,
  `select concat('column ', attrelid::regclass, '.', attname, ' ', format_type(atttypid, atttypmod),
     case when atthasdef then ' with default' end)
   from pg_attribute join pg_class c on c.oid = attrelid
   where attrelid >= ${FIRST_USER_OID} and attnum > 0 and not attisdropped and relkind not in ('i', 'I', 'S', 't')`,
  `select concat('constraint ', conname, ' on ', conrelid::regclass) from pg_constraint
   where oid >= ${FIRST_USER_OID}`,
  `select concat('trigger ', tgname, ' on ', tgrelid::regclass) from pg_trigger where not tgisinternal`,
  `select concat('event trigger ', evtname, ' calls ', evtfoid::regproc) from pg_event_trigger`,
  `select concat('policy ', polname, ' on ', polrelid::regclass) from pg_policy`,
  `select concat('publication ', pubname, ${owner('pubowner')}) from pg_publication`,
  `select pg_describe_object('pg_publication_rel'::regclass, oid, 0) from pg_publication_rel`,
  `select pg_describe_object('pg_publication_namespace'::regclass, oid, 0) from pg_publication_namespace`,
  `select concat('cast ', castsource::regtype, ' to ', casttarget::regtype) from pg_cast
   where oid >= ${FIRST_USER_OID}`,
  `select concat('comment on ', pg_describe_object(classoid, objoid, objsubid)) from pg_description
   where objoid >= ${FIRST_USER_OID} and description = 'note'`,
].join(' union all ');

const DEPENDENCIES = `select concat(pg_describe_object(classid, objid, objsubid), ' -> ',
    pg_describe_object(refclassid, refobjid, refobjsubid), ' (', deptype, ')')
  from pg_depend where objid >= ${FIRST_USER_OID} and refobjid >= ${FIRST_USER_OID} and deptype <> 'e'`;

/**
 * Matches what Quorate lacks by design: TOAST tables, edges to the functions of extensions, the triggers that implement
 * foreign keys, and a schema of its own for a statistics object.
 */
const ABSENT =
  /pg_toast|-> function \S*(exist|hstore_\w+)\(|RI_ConstraintTrigger|^statistics object \S+ -> schema/;

/** Matches the edges of a partition's copy of a trigger. In PostgreSQL it lacks those of the `WHEN` condition. */
const OF_COPIED_CONDITION =
  /^trigger \S+ on table \S*partition_\d+\w* -> (?!function \S*handler_).* \(n\)$/;

/**
 * Matches the lines about the objects that PostgreSQL creates with a range type. In Quorate the constructors and the cast
 * are not objects, and the multirange type has the owner of its range type.
 */
const OF_RANGE = /multirange_\d|^routine f \S+\.range_\d|^function \S+\.range_\d\S* ->/;

function normalized(line: string): string {
  return line
    .replace(/\w+\.(?=statistics_\d)/g, '')
    .replace(/(depends on|->) function (\S*range_\d\w*)\(\S*\)/, '$1 type $2')
    // In PostgreSQL the constructors stay behind when a range type moves.
    .replace(/type \w+\.(?=range_\d)/g, 'type ')
    // An expression that names an array type depends on the element type in Quorate.
    .replace(/^(?!(?:DETAIL )?(?:column |type (?!\S*domain_)))(.* type \S+)\[\]/, '$1')
    // If several objects prevent a change of type, PostgreSQL names the first that its catalog scan finds.
    .replace(
      /(cannot alter type of a column used|cannot alter (?:table|type) \S+ because column) .*/,
      '$1 ...',
    )
    .replace(
      /^DETAIL (.* depends on column "|Column ".* is used by generated column).*/,
      'DETAIL ...',
    );
}

/** Follows the error of a probe that failed while the planner parsed the string body of a function. */
export const FAILS_IN_PLANNING = 'during inlining';

export class Observer {
  readonly #client: pg.Client;
  #notices: string[] = [];

  constructor(url: string) {
    this.#client = new pg.Client({ connectionString: url, types: AS_TEXT });
    this.#client.on('notice', ({ message = '', detail }) => {
      const lines = [message, ...(detail?.split('\n') ?? [])];
      this.#notices.push(...lines.map((line) => `NOTICE ${line}`));
    });
  }

  async connect(): Promise<this> {
    await this.#client.connect();
    return this;
  }

  close(): Promise<void> {
    return this.#client.end();
  }

  /** Runs statements that must succeed, and returns the rows of the last one. */
  async rows(sql: string): Promise<string[]> {
    const results = [await this.#client.query({ text: sql, rowMode: 'array' })].flat();
    return results.at(-1)!.rows.map((row) => row.join('|'));
  }

  async attempt(sql: string): Promise<Outcome> {
    this.#notices = [];
    try {
      const rows = await this.rows(sql);
      return {
        error: undefined,
        lines: [...this.#notices, ...rows].map(normalized).filter((line) => !OF_RANGE.test(line)),
      };
    } catch (error) {
      if (!(error instanceof pg.DatabaseError)) throw error;
      const details = (error.detail?.split('\n') ?? []).map((line) => `DETAIL ${line}`);
      return {
        error: normalized(`ERROR ${error.code} ${error.message}`),
        context: error.where,
        lines: [...this.#notices, ...details]
          .map(normalized)
          .filter((line) => !OF_RANGE.test(line)),
      };
    }
  }

  /** Runs a statement inside the current transaction, and undoes it. */
  async probe(sql: string): Promise<string[]> {
    // A cached plan of PostgreSQL can outlive the names in a function's body.
    const { error, lines, context } = await this.attempt(`savepoint probe; discard plans; ${sql}`);
    await this.rows('rollback to probe');
    // Only the SQLSTATE counts, because other tests compare the messages of queries. For a type in a missing schema,
    // Quorate reports the type and PostgreSQL the schema.
    if (error === undefined) return [...lines];
    const code = error.slice(0, 'ERROR 00000'.length).replace('3F000', '42704');
    return context?.includes('during inlining') === true ? [code, FAILS_IN_PLANNING] : [code];
  }

  objects(): Promise<string[]> {
    return this.#catalog(OBJECTS);
  }

  dependencies(): Promise<string[]> {
    return this.#catalog(DEPENDENCIES);
  }

  /** Keeps the lines about generated objects, which leaves out built-in objects and the members of extensions. */
  async #catalog(sql: string): Promise<string[]> {
    const { error, lines } = await this.attempt(sql);
    if (error !== undefined) return [error];
    // The two servers have different names for their first superuser.
    const owned = lines.map((line) => line.replace(/ owner (?!graphrole).*/, ''));
    return owned.filter(
      (line) =>
        !ABSENT.test(line) &&
        !OF_COPIED_CONDITION.test(line) &&
        (namesIn(line).length > 0 || line.startsWith('extension hstore')),
    );
  }
}
