/**
 * Creates the objects of a dump in an open transaction, and reports those that Quorate refuses. An object that depends
 * on a refused one is not tried, so that the report has only causes.
 */
import type { Finding } from '../check/findings.ts';
import { problem, shellArgument, warning } from '../check/findings.ts';
import type { Migration } from '../migration.ts';
import { listed } from '../migration.ts';
import type { Queries } from '../server.ts';
import { StatementError } from '../server.ts';
import type { Dump, DumpEntry } from './dump-entries.ts';

export interface LoadedSchema {
  readonly findings: readonly Finding[];
  /** The entries that `--skip` has left out, with those that depend on them. */
  readonly skipped: readonly DumpEntry[];
  /** The entries that Quorate has refused, with those that depend on them. */
  readonly refused: readonly DumpEntry[];
  readonly created: readonly DumpEntry[];
}

/** An entry that was not created. It has no error if the user has skipped it. */
interface Cause {
  readonly entry: DumpEntry;
  readonly error: StatementError | undefined;
  readonly dependents: DumpEntry[];
}

const DUPLICATE_OBJECT = /^(?:42P06|42P07|42710|42723)$/;
/** Parts of another object, which a list of dependents need not name. */
const PART_TYPES =
  /^(?:COMMENT|ACL|DEFAULT|DEFAULT ACL|SEQUENCE OWNED BY|INDEX ATTACH|TABLE ATTACH|USER MAPPING)$/;

/** Runs statements in a savepoint, and returns the error if Quorate refuses one of them. */
export async function attempt(
  transaction: Queries,
  statements: readonly string[],
): Promise<StatementError | undefined> {
  // A syntax error rejects a whole query, so the savepoint needs one of its own.
  await transaction.run('SAVEPOINT attempt');
  try {
    await transaction.run([...statements, 'RELEASE attempt'].join('\n;'));
    return undefined;
  } catch (error) {
    if (!(error instanceof StatementError) || error.isTransient) throw error;
    await transaction.run('ROLLBACK TO attempt; RELEASE attempt');
    return error;
  }
}

export async function loadSchema(
  transaction: Queries,
  { preamble, entries }: Dump,
  skip: readonly string[],
  progress: Migration['progress'],
): Promise<LoadedSchema> {
  await transaction.run(preamble.join('\n'));
  const causeOf = new Map<string, Cause>();
  const ids = new Set(entries.map(({ id }) => id));
  const ofBuiltIns: DumpEntry[] = [];
  for (const [i, entry] of entries.entries()) {
    progress.showText(`Trying the schema: ${i} of ${entries.length} objects`);
    const causes = entry.dependencies.flatMap((id) => causeOf.get(id) ?? []);
    const cause = causes.find(({ error }) => error === undefined) ?? causes[0];
    if (skip.includes(entry.object)) {
      causeOf.set(entry.id, { entry, error: undefined, dependents: [] });
    } else if (cause === undefined) {
      const error = await attempt(transaction, entry.statements);
      if (error === undefined) continue;
      if (isAboutBuiltIn(entry, ids)) ofBuiltIns.push(entry);
      else causeOf.set(entry.id, { entry, error, dependents: [] });
    } else {
      cause.dependents.push(entry);
      causeOf.set(entry.id, cause);
    }
  }
  const causes = [...new Set(causeOf.values())];
  const entriesOf = (isRefused: boolean): DumpEntry[] =>
    causes.flatMap(({ entry, error, dependents }) =>
      (error !== undefined) === isRefused ? [entry, ...dependents] : [],
    );
  return {
    findings: [...causes.map(findingOf), ...lostPrivileges(ofBuiltIns)],
    skipped: entriesOf(false),
    refused: entriesOf(true),
    created: entries.filter((entry) => !causeOf.has(entry.id) && !ofBuiltIns.includes(entry)),
  };
}

/**
 * Whether the entry sets privileges on a member of an extension or on a system object. The dump has no entry for those.
 */
function isAboutBuiltIn(
  { type, name, dependencies: [target] }: DumpEntry,
  ids: ReadonlySet<string>,
): boolean {
  return type === 'ACL' && !name.startsWith('schema ') && target !== undefined && !ids.has(target);
}

function lostPrivileges(entries: readonly DumpEntry[]): Finding[] {
  const revokes = ({ statements }: DumpEntry): boolean =>
    statements.some((each) => each.startsWith('REVOKE '));
  const report = (some: readonly DumpEntry[], what: string, advice: string): Finding[] => {
    const names = listed([...new Set(some.map(({ name }) => name.replace(/\(.*/s, '')))]);
    const text = `Quorate has fixed privileges on these objects, so ${what} not copied: ${names}.`;
    return some.length === 0 ? [] : [warning('privileges on built-in objects', text, advice)];
  };
  return [
    ...report(
      entries.filter((each) => !revokes(each)),
      'their grants are',
      "Every role may call an extension's ordinary functions. Check any others that the application needs.",
    ),
    ...report(
      entries.filter(revokes),
      'their REVOKE statements are',
      'Check that every role may use them.',
    ),
  ];
}

function findingOf({ entry: { object }, error, dependents }: Cause): Finding {
  const names = listed(
    dependents.filter(({ type }) => !PART_TYPES.test(type)).map(({ object }) => object),
  );
  if (error === undefined) {
    const also = names === '' ? '' : `\nSo are the objects that depend on it: ${names}.`;
    return warning(object, `The object is left out.${also}`, 'The application must not need it.');
  }
  if (DUPLICATE_OBJECT.test(error.code)) {
    return problem(
      object,
      'An object of this name already exists in Quorate.',
      'Drop it, or create an empty database and name it with -d.',
    );
  }
  const lines = [
    `Quorate refuses it: ${error.reason} (${error.code})`,
    ...(error.hint === undefined ? [] : [error.hint]),
    ...(names === '' ? [] : [`These objects depend on it, and were not tried: ${names}.`]),
  ];
  return problem(
    object,
    lines.join('\n'),
    `Change or drop it in PostgreSQL, or leave it behind with --skip ${shellArgument(object)}.`,
  );
}
