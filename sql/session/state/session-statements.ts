/** The prepared statements of a session by name, counted against its memory. */
import type { PreparedStatement } from '../run/prepared-statement.ts';
import type { SessionMemory } from './session-memory.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { Steps } from '../../../base/steps.ts';
import { sizedSteps } from '../../parser/statement-size.ts';

const PREPARED_MAX = 10000;
const STATEMENT_BYTES = 512;

interface NamedStatement {
  readonly prepared: PreparedStatement;
  readonly preparedMs: number;
  /** Bytes charged to the session's memory. */
  readonly bytes: number;
}

export class SessionStatements {
  readonly #memory: SessionMemory;
  readonly #byName = new Map<string, PreparedStatement>();
  /** The unnamed statement is not counted, because the next one replaces it. */
  readonly #named = new Map<string, NamedStatement>();

  constructor(memory: SessionMemory) {
    this.#memory = memory;
  }

  get size(): number {
    return this.#byName.size;
  }

  get(name: string): PreparedStatement | undefined {
    return this.#byName.get(name);
  }

  mustGet(name: string): PreparedStatement {
    const prepared = this.#byName.get(name);
    if (prepared !== undefined) return prepared;
    throw new SqlError(
      SQLSTATE.INVALID_SQL_STATEMENT_NAME,
      name === ''
        ? 'unnamed prepared statement does not exist'
        : `prepared statement "${name}" does not exist`,
      { routine: 'FetchPreparedStatement' },
    );
  }

  named(): ReadonlyMap<string, NamedStatement> {
    return this.#named;
  }

  /** Runs `preparing`, and stores the resulting statement under `name`, which is not empty. */
  *keep(name: string, preparing: Steps<PreparedStatement>, nowMs: number): Steps<void> {
    // Anything that came from the node's caches is shared with other sessions and is not counted.
    const { value: prepared, bytes: builtBytes } = yield* sizedSteps(preparing);
    if (this.#byName.has(name)) {
      throw new SqlError(
        SQLSTATE.DUPLICATE_PREPARED_STATEMENT,
        `prepared statement "${name}" already exists`,
      );
    }
    if (this.size >= PREPARED_MAX) {
      throw new SqlError(SQLSTATE.CONFIGURATION_LIMIT_EXCEEDED, 'too many prepared statements', {
        hint: 'Use DEALLOCATE to release prepared statements that are no longer needed.',
      });
    }
    const textLength = name.length + (prepared.source ?? prepared.text).length;
    const bytes = STATEMENT_BYTES + 2 * textLength + builtBytes;
    this.#memory.takeOrThrow(bytes, 'a prepared statement');
    this.#named.set(name, { prepared, preparedMs: nowMs, bytes });
    this.#byName.set(name, prepared);
  }

  setUnnamed(prepared: PreparedStatement): void {
    this.#byName.set('', prepared);
  }

  delete(name: string): void {
    if (!this.#byName.delete(name) || name === '') return;
    this.#memory.giveBack(this.#named.get(name)?.bytes ?? 0);
    this.#named.delete(name);
  }

  clear(): void {
    for (const name of this.#byName.keys()) this.delete(name);
  }
}
