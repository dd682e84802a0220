/** The command tags that fire event triggers. They include commands that Quorate lacks, so that dumps load. */
import { lazy } from '../../../base/lazy.ts';
import type { DdlEvent } from '../../catalog/event-triggers.ts';
import { notSupported, syntaxError } from '../../errors/sql-error.ts';
import type { Statement } from '../../parser/ast/ast-statement.ts';

const VERBS = ['CREATE', 'ALTER', 'DROP'];
const LOCAL_OBJECTS = `ACCESS METHOD, AGGREGATE, CAST, COLLATION, CONSTRAINT, CONVERSION, DOMAIN, EXTENSION,
  FOREIGN DATA WRAPPER, FOREIGN TABLE, FUNCTION, INDEX, LANGUAGE, MATERIALIZED VIEW, OPERATOR, OPERATOR CLASS,
  OPERATOR FAMILY, POLICY, PROCEDURE, PUBLICATION, ROUTINE, RULE, SCHEMA, SEQUENCE, SERVER, STATISTICS, SUBSCRIPTION,
  TABLE, TEXT SEARCH CONFIGURATION, TEXT SEARCH DICTIONARY, TEXT SEARCH PARSER, TEXT SEARCH TEMPLATE, TRANSFORM,
  TRIGGER, TYPE, USER MAPPING, VIEW`;
const OTHERS_WITH_EVENTS = `ALTER DEFAULT PRIVILEGES, ALTER LARGE OBJECT, COMMENT, CREATE TABLE AS, DROP OWNED, GRANT,
  IMPORT FOREIGN SCHEMA, REFRESH MATERIALIZED VIEW, REINDEX, REVOKE, SECURITY LABEL, SELECT INTO`;
const EXEMPT_OBJECTS = ['database', 'event trigger', 'parameter', 'role', 'tablespace'];
const OTHERS_WITHOUT_EVENTS = `ALTER SYSTEM, ANALYZE, BEGIN, CALL, CHECKPOINT, CLOSE, CLUSTER, COMMIT, COPY, DEALLOCATE,
  DECLARE CURSOR, DELETE, DISCARD, DO, EXECUTE, EXPLAIN, FETCH, GRANT ROLE, INSERT, LISTEN, LOAD, LOCK TABLE, MERGE,
  MOVE, NOTIFY, PREPARE, REASSIGN OWNED, RELEASE, RESET, REVOKE ROLE, ROLLBACK, SAVEPOINT, SELECT, SET, SET CONSTRAINTS,
  SHOW, START TRANSACTION, TRUNCATE TABLE, UNLISTEN, UPDATE, VACUUM`;
const REWRITING = ['ALTER MATERIALIZED VIEW', 'ALTER TABLE', 'ALTER TYPE'];

function tagsOf(objects: string, others: string): ReadonlySet<string> {
  const ofObjects = objects.split(/,\s*/).flatMap((each) => VERBS.map((verb) => `${verb} ${each}`));
  return new Set([...ofObjects, ...others.split(/,\s*/)]);
}

const withEvents = lazy(() => tagsOf(LOCAL_OBJECTS, OTHERS_WITH_EVENTS));
const withoutEvents = lazy(() =>
  tagsOf(EXEMPT_OBJECTS.join().toUpperCase(), OTHERS_WITHOUT_EVENTS),
);

export function firesEventTriggers(statement: Statement, tag: string): boolean {
  if (statement.kind === 'comment') return !EXEMPT_OBJECTS.includes(statement.objectType);
  if (statement.kind === 'grant') return !EXEMPT_OBJECTS.includes(statement.target.kind);
  return withEvents().has(tag);
}

/** Checks a tag of WHEN TAG, and returns it in upper case. */
export function filterTag(event: DdlEvent, written: string): string {
  const tag = written.toUpperCase();
  if (event === 'table_rewrite' ? REWRITING.includes(tag) : withEvents().has(tag)) return tag;
  if (event === 'table_rewrite' || withoutEvents().has(tag))
    throw notSupported(`event triggers are not supported for ${written}`);
  throw syntaxError(`filter value "${written}" not recognized for filter variable "tag"`);
}
