/**
 * Creates and looks up prepared statements and portals, for Parse, Bind and their SQL equivalents. The unnamed
 * statement and portal are replaced silently. A named one must be closed before its name is reused.
 */
import { SqlError, inFailedTransaction } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Steps } from '../../../src/base/steps.ts';
import type { ParsedStatement, Statement } from '../../parser/ast/ast-statement.ts';
import type { Datum } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { UNKNOWN } from '../../types/sql-type.ts';
import { typeWithOid } from '../table-lookup.ts';
import { Portal } from './portal.ts';
import type { PlanKey, ReadyPlan } from './plan-cache.ts';
import type { PreparedDescription, ResultSink } from '../session-api.ts';
import type { SessionContext } from '../session-context.ts';
import { parsedText } from './long-texts.ts';
import { sizedSteps } from '../../parser/statement-size.ts';

/** Statements that are allowed in a failed transaction block. */
export const ALLOWED_IN_FAILED = new Set<Statement['kind']>([
  'commit',
  'rollback',
  'rollback to savepoint',
]);
const PREPARED_MAX = 10000;

export interface PreparedStatement {
  readonly text: string;
  /** The SQL text of the PREPARE command. Undefined if the statement came from a Parse message. */
  readonly source?: string;
  /** Undefined if the text is empty. */
  readonly parsed: ParsedStatement | undefined;
  /** The parameter types in the Parse message. Set only for the unnamed statement. */
  readonly typeOids?: readonly number[] | undefined;
  readonly declaredTypes: readonly (SqlType | undefined)[];
  /** Parameter types and result columns, cached when the statement is first described. */
  description: PreparedDescription | undefined;
  /** The plan that the statement last ran with. */
  ready?: ReadyPlan | undefined;
  /** The plan cache key, maintained by planned-runner.ts. */
  key?: PlanKey | undefined;
}

/**
 * Returns the cached description, or undefined if the statement must be described. A description can go stale, for
 * example when the enum type of a parameter gets new labels.
 */
export function descriptionOf(
  { block, shared }: SessionContext,
  { description }: PreparedStatement,
): PreparedDescription | undefined {
  if (description?.madeAt === undefined) return description;
  const isNewest = description.madeAt === shared.catalogCache.generation;
  return isNewest && block?.catalog.isPrivate !== true ? description : undefined;
}

/** Determines a statement's parameter types and result columns, planning it if necessary. */
export interface Describer {
  describe(prepared: PreparedStatement): Steps<PreparedDescription>;
}

interface ParseMessage {
  readonly name: string;
  readonly text: string;
  readonly typeOids: readonly number[];
  readonly sink: Pick<ResultSink, 'notice'> | undefined;
}

export function* prepareStatement(
  ctx: SessionContext,
  describer: Describer,
  source: ParseMessage,
): Steps<void> {
  const preparing = preparedOf(ctx, describer, source);
  if (source.name !== '') return yield* keepPrepared(ctx, source.name, preparing);
  // The previous unnamed statement is discarded even if preparing the new one fails.
  ctx.prepared.delete('');
  ctx.prepared.add('', yield* preparing, 0);
}

/** Runs `preparing`, and stores the resulting statement under `name`. */
export function* keepPrepared(
  ctx: SessionContext,
  name: string,
  preparing: Steps<PreparedStatement>,
): Steps<void> {
  const { value, bytes } = yield* sizedSteps(preparing);
  checkNewName(ctx, name);
  ctx.prepared.add(name, value, bytes);
}

function* preparedOf(
  ctx: SessionContext,
  describer: Describer,
  source: ParseMessage,
): Steps<PreparedStatement> {
  const { text } = source;
  const statements = yield* parsedText(ctx, text);
  if (source.sink !== undefined) ctx.reportTruncatedNames(source.sink, statements);
  if (statements.length > 1) {
    throw new SqlError(
      SQLSTATE.SYNTAX_ERROR,
      'cannot insert multiple commands into a prepared statement',
    );
  }
  checkFailed(ctx, statements[0]);
  const declaredTypes: (SqlType | undefined)[] = [];
  for (const oid of source.typeOids) {
    const isOpen = oid === 0 || oid === UNKNOWN.oid;
    const type = isOpen ? undefined : yield* typeWithOid(ctx, oid);
    if (!isOpen && type === undefined) {
      throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `type with OID ${oid} does not exist`);
    }
    declaredTypes.push(type);
  }
  const prepared: PreparedStatement = {
    text,
    parsed: statements[0],
    typeOids: source.name === '' ? source.typeOids : undefined,
    declaredTypes,
    description: undefined,
    ready: undefined,
    key: undefined,
  };
  // Nothing is planned in a failed transaction block, since only COMMIT and ROLLBACK can run there.
  if (ctx.block?.isFailed !== true) yield* describer.describe(prepared);
  return prepared;
}

/** In a failed transaction block, rejects every statement except COMMIT, ROLLBACK and ROLLBACK TO SAVEPOINT. */
export function checkFailed(ctx: SessionContext, parsed: ParsedStatement | undefined): void {
  if (ctx.block?.isFailed !== true) return;
  if (parsed === undefined || !ALLOWED_IN_FAILED.has(parsed.statement.kind)) {
    throw inFailedTransaction();
  }
}

function checkNewName(ctx: SessionContext, name: string): void {
  if (name === '') return;
  if (ctx.prepared.get(name) !== undefined) {
    throw new SqlError(
      SQLSTATE.DUPLICATE_PREPARED_STATEMENT,
      `prepared statement "${name}" already exists`,
    );
  }
  if (ctx.prepared.size >= PREPARED_MAX) {
    throw new SqlError(SQLSTATE.CONFIGURATION_LIMIT_EXCEEDED, 'too many prepared statements', {
      hint: 'Use DEALLOCATE to release prepared statements that are no longer needed.',
    });
  }
}

export function requirePrepared(ctx: SessionContext, name: string): PreparedStatement {
  const prepared = ctx.prepared.get(name);
  if (prepared !== undefined) return prepared;
  throw new SqlError(
    SQLSTATE.INVALID_SQL_STATEMENT_NAME,
    name === ''
      ? 'unnamed prepared statement does not exist'
      : `prepared statement "${name}" does not exist`,
    { routine: 'FetchPreparedStatement' },
  );
}

export function closeStatement(ctx: SessionContext, name: string): void {
  ctx.prepared.delete(name);
}

export function bindPortal(
  ctx: SessionContext,
  source: {
    readonly portal: string;
    readonly statement: string;
    readonly parameters: readonly Datum[];
  },
): void {
  const prepared = requirePrepared(ctx, source.statement);
  checkFailed(ctx, prepared.parsed);
  ctx.portals.add(new Portal(source.portal, prepared, source.parameters));
}

export function requirePortal(ctx: SessionContext, name: string): Portal {
  const portal = ctx.portals.get(name);
  if (portal !== undefined) return portal;
  throw new SqlError(SQLSTATE.INVALID_CURSOR_NAME, `portal "${name}" does not exist`);
}
