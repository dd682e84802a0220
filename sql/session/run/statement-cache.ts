/**
 * Caches parsed statements by their text, for all sessions of a node. The cache is bounded by count and by bytes. Very
 * long texts, such as bulk inserts, are unlikely to repeat and are not cached. Syntax errors are not cached either.
 */
import type { ParsedStatement } from '../../parser/ast/ast-statement.ts';
import { parseStatements } from '../../parser/parse.ts';
import { sized } from '../../parser/statement-size.ts';
import type { CachePool } from '../../../base/cache/cache-pool.ts';
import { SizedCache } from '../../../base/cache/sized-cache.ts';
import { threshold } from '../../../base/thresholds.ts';

const STATEMENTS_MAX = threshold('statement-cache.STATEMENTS_MAX', 4096, 1);
export const CACHED_LENGTH_MAX = threshold('statement-cache.CACHED_LENGTH_MAX', 16 * 1024, 16);

export class StatementCache {
  readonly #parsed: SizedCache<readonly ParsedStatement[]>;

  constructor(pool: CachePool) {
    this.#parsed = new SizedCache(STATEMENTS_MAX.value, pool);
  }

  /** Returns the statements of a text that is cached. */
  find(text: string): readonly ParsedStatement[] | undefined {
    return text.length > CACHED_LENGTH_MAX.value ? undefined : this.#parsed.get(text);
  }

  parse(text: string): readonly ParsedStatement[] {
    const known = this.#parsed.get(text);
    if (known !== undefined) return known;
    const { value, bytes } = sized(() => parseStatements(text));
    if (text.length > CACHED_LENGTH_MAX.value) return value;
    this.#parsed.set(text, value, text.length + bytes);
    return value;
  }
}
