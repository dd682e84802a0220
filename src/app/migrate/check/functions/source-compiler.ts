/**
 * Asks PostgreSQL whether it accepts a statement that Quorate has refused. Any role may have written the statement, and
 * the session usually belongs to a superuser, so PostgreSQL must not run any part of it:
 *
 * - The statement is only parsed and described. It is neither planned nor executed, and its locks end with the answer.
 * - Parsing converts literals. For an array, a row or a range of a domain, that evaluates the domain's constraints.
 *   Such literals begin with a bracket, and are replaced by NULL.
 * - The text is rebuilt from its tokens, so PostgreSQL cannot find a literal where Quorate has seen none.
 */
import { scan } from '../../../../../sql/parser/lexer/scanner.ts';
import type { SqlToken } from '../../../../../sql/parser/lexer/tokens.ts';
import { StringLiteral } from '../../../../../sql/parser/lexer/tokens.ts';
import { quoteLiteral } from '../../../../../sql/parser/print/print.ts';
import type { Queries } from '../../server.ts';
import { StatementError } from '../../server.ts';

export type Verdict = 'accepted' | 'refused' | 'unknown';

const LOCK_WAIT_MS = 500;
/**
 * These errors say nothing about the original statement: a syntax error from a replaced literal, a temporary table that
 * exists only when the function runs, and a lock timeout.
 */
const INCONCLUSIVE = new Set(['42601', '42P01', '55P03']);

export class SourceCompiler {
  readonly #session: Queries;
  readonly #settings: ReadonlySet<string>;

  /** The session cannot be used for anything else afterwards, because it gets the search paths of functions. */
  static async open(session: Queries): Promise<SourceCompiler> {
    const settings = await session.values(
      `SET default_transaction_read_only = on; SET lock_timeout = ${LOCK_WAIT_MS};
       SELECT lower(name) FROM pg_settings`,
    );
    return new SourceCompiler(session, new Set(settings));
  }

  private constructor(session: Queries, settings: ReadonlySet<string>) {
    this.#session = session;
    this.#settings = settings;
  }

  hasSetting(name: string): boolean {
    return this.#settings.has(name.toLowerCase());
  }

  /** `code` is the SQLSTATE with which Quorate has refused the statement. */
  async judge(sql: string, searchPath: string, code: string): Promise<Verdict> {
    const tokens = scan(sql);
    const isAboutLiteral = code.startsWith('22') && tokens.some(isContainerLiteral);
    if (isAboutLiteral || tokens.some(({ error }) => error !== undefined)) return 'unknown';
    await this.#session.run(
      `SELECT pg_catalog.set_config('search_path', ${quoteLiteral(searchPath)}, false)`,
    );
    try {
      await this.#session.describe(tokens.map(harmlessText).join(' '));
      return 'accepted';
    } catch (error) {
      if (error instanceof StatementError && INCONCLUSIVE.has(error.code)) return 'unknown';
      if (error instanceof StatementError && !error.isTransient) return 'refused';
      throw error;
    }
  }
}

function isContainerLiteral({ tokenType, value }: SqlToken): boolean {
  return tokenType === StringLiteral && /^\s*[([{]/.test(value);
}

function harmlessText(token: SqlToken): string {
  if (token.tokenType !== StringLiteral) return token.image;
  return isContainerLiteral(token) ? 'NULL' : quoteLiteral(token.value);
}
