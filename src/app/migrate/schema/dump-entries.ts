/** Divides the verbose output of pg_restore into one entry for each object. */
import { StatementSplitter } from '../../client/statement-splitter.ts';
import { FENCE_NAME } from '../relations.ts';

/** Quorate has one way to store tables, and a statistics object has its table's owner. */
const IGNORED = /^SET default_table(?:space|_access_method) |^ALTER STATISTICS .* OWNER TO /;

export interface DumpEntry {
  readonly id: string;
  /** Such as `table public.orders` or `extension ltree`. */
  readonly object: string;
  /** The type and the name in pg_dump's header. A comment or grant is named after its object, as in `table orders`. */
  readonly type: string;
  readonly name: string;
  /** The OID of the object's system catalog in PostgreSQL, and its own OID there. */
  readonly catalog: string;
  readonly oid: string;
  /** The OID in PostgreSQL, if the object is a relation. */
  readonly relation: string | undefined;
  /** The ids of the entries that this one needs. */
  readonly dependencies: readonly string[];
  readonly statements: readonly string[];
}

export interface Dump {
  /** The statements that prepare the session. */
  readonly preamble: readonly string[];
  readonly entries: readonly DumpEntry[];
}

const PG_CLASS = '1259';

export function parseDump(script: Buffer): Dump {
  const preamble: string[] = [];
  const entries: DumpEntry[] = [];
  const splitter = new StatementSplitter();
  let statements = preamble;
  let header = '';
  for (const [i, line] of script
    .toString('latin1')
    .split(/(?<=\n)/)
    .entries()) {
    // A line of a function's body can look like a header.
    if (splitter.pendingBytes === 0 && line.startsWith('-- ')) {
      header = line.startsWith('-- TOC entry ') ? line : header + line;
      if (line.startsWith('-- Name: ')) entries.push(entryOf(decoded(header), (statements = [])));
      continue;
    }
    for (const { kind, text } of splitter.push(line, i + 1)) {
      // The only backslash commands are \restrict and \unrestrict, which protect psql.
      if (kind !== 'statement') continue;
      if (text === 'SET standard_conforming_strings = off;') splitter.hasStandardStrings = false;
      if (!IGNORED.test(text)) statements.push(decoded(text));
    }
  }
  // An earlier cut-over may have left its triggers behind.
  const own = entries.filter(
    ({ type, name }) => type !== 'TRIGGER' || !name.endsWith(` ${FENCE_NAME}`),
  );
  return { preamble, entries: own.map((entry) => withServerDependency(entry, entries)) };
}

/** pg_dump does not record that a user mapping needs its foreign server. */
function withServerDependency(entry: DumpEntry, entries: readonly DumpEntry[]): DumpEntry {
  if (entry.type !== 'USER MAPPING') return entry;
  const [, server] = /^.* SERVER (.*)/.exec(entry.name) ?? [];
  const servers = entries.filter(({ type, name }) => type === 'SERVER' && name === server);
  return { ...entry, dependencies: servers.map(({ id }) => id) };
}

function entryOf(header: string, statements: readonly string[]): DumpEntry {
  const [, id = '', catalog = '', oid = ''] =
    /^-- TOC entry (\d+) \(class (\d+) OID (\d+)\)/.exec(header) ?? [];
  const [, dependencies] = /^-- Dependencies: (.*)/m.exec(header) ?? [];
  const [, written = '', type = '', schema = '-'] =
    /^-- Name: (.*); Type: ([A-Z ]+); Schema: (.*); Owner: /m.exec(header) ?? [];
  const isOnObject = /^(?:COMMENT|ACL|SECURITY LABEL)$/.test(type);
  const name = isOnObject ? written.replace(/^[A-Z ]+ /, (kind) => kind.toLowerCase()) : written;
  const object = isOnObject
    ? `${type === 'ACL' ? 'privileges' : type.toLowerCase()} on ${name}`
    : `${type.toLowerCase()} ${schema === '-' ? '' : `${schema}.`}${name}`;
  const relation = catalog === PG_CLASS ? oid : undefined;
  return {
    id,
    object,
    type,
    name,
    catalog,
    oid,
    relation,
    dependencies: dependencies?.split(' ') ?? [],
    statements,
  };
}

function decoded(bytes: string): string {
  return Buffer.from(bytes, 'latin1').toString();
}
