/**
 * Helpers for the Parse and Bind messages, which create prepared statements and portals. The unnamed statement and
 * portal are replaced silently. A named one must be closed before its name is reused.
 */
import { SqlError, inFailedTransaction } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Steps } from '../../../base/steps.ts';
import type { ParsedStatement } from '../../parser/ast/ast-statement.ts';
import { type SqlType, UNKNOWN } from '../../types/sql-type.ts';
import { typeWithOid } from '../catalog/table-lookup.ts';
import type { Portal } from './portal.ts';
import type { DecodeParameters, ResultSink, TimeLiterals } from '../session-api.ts';
import type { SessionContext } from '../state/session-context.ts';
import { parsedText, inStages } from './long-texts.ts';
import type { PreparedStatement } from './prepared-statement.ts';
import { statementKind } from '../statements/statement-kinds.ts';
import type { Runner } from '../statements/runner.ts';
import { type BoundParameters, NO_PARAMETERS } from './bound-parameters.ts';
import { withStandardStrings } from '../../parser/standard-strings.ts';
import { NO_DESCRIPTION } from './prepared-statement.ts';
import { must } from '../../../base/assert.ts';
import { FOLD_CONTEXT } from '../../compile/fold-context.ts';
import type { Datum } from '../../types/datum.ts';
import { decodeText } from '../../types/text-format.ts';
import { SessionEvalContext } from '../evaluation/session-eval-context.ts';

interface ParseMessage {
  readonly name: string;
  readonly text: string;
  readonly typeOids: readonly number[];
  readonly sink: Pick<ResultSink, 'notice'> | undefined;
}

/** Returns an unnamed statement if the node's caches have all that it needs: its plan, or its syntax if it has no plan. */
export function knownStatement(
  ctx: SessionContext,
  text: string,
  typeOids: readonly number[],
): PreparedStatement | undefined {
  const planned = ctx.kept.unnamed.find(text, typeOids, ctx);
  if (planned !== undefined || typeOids.length > 0) return planned;
  if (ctx.block?.isFailed === true || !ctx.settings.parsed.hasStandardStrings) return undefined;
  const statements = ctx.shared.statements.find(text);
  const parsed = statements?.length === 1 ? statements[0] : undefined;
  if (parsed === undefined || parsed.cutNames !== undefined) return undefined;
  if (statementKind(parsed.statement.kind).describe !== undefined) return undefined;
  return {
    text,
    parsed,
    typeOids,
    declaredTypes: NO_PARAMETERS.types,
    description: NO_DESCRIPTION,
    ready: undefined,
    key: undefined,
  };
}

export function* prepareStatement(runner: Runner, source: ParseMessage): Steps<void> {
  const { ctx } = runner;
  const preparing = preparedOf(runner, source);
  if (source.name !== '')
    return yield* ctx.prepared.keep(source.name, preparing, ctx.time.statementMs);
  // The previous unnamed statement is discarded even if preparing the new one fails.
  ctx.prepared.delete('');
  ctx.prepared.setUnnamed(yield* preparing);
}

export function* preparedOf(runner: Runner, source: ParseMessage): Steps<PreparedStatement> {
  const { ctx } = runner;
  const text = ctx.settings.parsed.hasStandardStrings
    ? source.text
    : yield* inStages(ctx, source.text, withStandardStrings(source.text));
  const statements = yield* parsedText(ctx, text);
  if (source.sink !== undefined) ctx.reportTruncatedNames(source.sink, statements);
  if (statements.length > 1) {
    throw new SqlError(
      SQLSTATE.SYNTAX_ERROR,
      'cannot insert multiple commands into a prepared statement',
    );
  }
  checkFailed(ctx, statements[0]);
  // Only a failure is counted, such as a missing table or privilege.
  ctx.tracker.begin(text, statements[0]);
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
  if (ctx.block?.isFailed !== true) yield* runner.describe(prepared);
  return prepared;
}

/** In a failed transaction block, rejects every statement except COMMIT, ROLLBACK and ROLLBACK TO SAVEPOINT. */
export function checkFailed(
  ctx: Pick<SessionContext, 'block'>,
  parsed: ParsedStatement | undefined,
): void {
  if (ctx.block?.isFailed !== true) return;
  if (parsed === undefined || !statementKind(parsed.statement.kind).isAllowedInFailedBlock) {
    throw ctx.block.abortedBy ?? inFailedTransaction();
  }
}

/** Returns parameters that can parse their time literals again. */
export function withTimeLiterals(
  ctx: SessionContext,
  parameters: BoundParameters,
  literals: TimeLiterals,
): BoundParameters {
  return { ...parameters, atPresentTime: timeReader(ctx, parameters, literals) };
}

/** Returns a function that parses the time literals again, with the settings that the session has now. */
function timeReader(
  ctx: SessionContext,
  { values, types }: BoundParameters,
  literals: TimeLiterals,
): () => readonly Datum[] {
  const { format } = ctx.settings.config;
  return () => {
    const present = new SessionEvalContext(ctx);
    present.noteTimeLiteral();
    const reading = {
      ...format,
      objectNames: FOLD_CONTEXT.objectNames,
      transactionMicros: present.transactionMicros,
    };
    return values.map((value, i) => {
      const text = literals.get(i);
      return text === undefined ? value : decodeText(must(types[i]), text, reading);
    });
  };
}

/** Only the unnamed statement may be decoded again. A named one keeps the parameter types that it was prepared with. */
export function parametersOf(
  { description }: PreparedStatement,
  statement: string,
  values: readonly Datum[],
  decodeAs: DecodeParameters | undefined,
): BoundParameters {
  const types = description?.parameterTypes ?? NO_PARAMETERS.types;
  if (types.length === 0 && values.length === 0) return NO_PARAMETERS;
  return { values, types, decodeAs: statement === '' ? decodeAs : undefined };
}

export function requirePortal(ctx: Pick<SessionContext, 'portals'>, name: string): Portal {
  const portal = ctx.portals.get(name);
  if (portal !== undefined) return portal;
  throw new SqlError(SQLSTATE.INVALID_CURSOR_NAME, `portal "${name}" does not exist`);
}
