/**
 * The SQL prompt's sessions, one for each node that it has queried. Separate sessions let the user run concurrent
 * transactions from one page.
 */
import type { QueryDone } from '../../api.ts';
import { Refusal, messageOf } from '../net/requests.ts';
import type { Login } from '../net/sql-session.ts';
import { SqlSession, isGone } from '../net/sql-session.ts';

export interface PromptAnswer extends QueryDone {
  /** True if the previous session had ended, so that its settings are lost. */
  readonly isInNewSession: boolean;
}

export class PromptSessions {
  readonly #login: Login;
  readonly #byNode = new Map<number, SqlSession>();
  /** The nodes whose session has ended, until a statement has run in a new one. */
  readonly #ended = new Set<number>();

  constructor(login: Login) {
    this.#login = login;
  }

  at(node: number): SqlSession | undefined {
    return this.#byNode.get(node);
  }

  get nodesInTransaction(): readonly number[] {
    return [...this.#byNode.keys()].filter((node) => this.at(node)?.transaction !== 'idle');
  }

  /** Keeps the nodes from closing the sessions that have a transaction because they are idle. */
  keepTransactions(): void {
    for (const node of this.nodesInTransaction) this.at(node)?.keep();
  }

  /**
   * Runs SQL in the node's session. A statement is never sent twice. An expired session is replaced only if it was
   * idle, so a statement meant for a transaction never runs outside it.
   */
  async query(node: number, sql: string): Promise<PromptAnswer> {
    const old = this.at(node);
    if (old?.transaction === 'idle' && !(await old.isAlive())) this.#end(node);
    const session = this.at(node) ?? (await SqlSession.open({ ...this.#login, node }));
    this.#byNode.set(node, session);
    try {
      return { ...(await session.query(sql)), isInNewSession: this.#ended.delete(node) };
    } catch (error) {
      const isTurnedDown = error instanceof Refusal && error.status !== undefined && !isGone(error);
      if (isTurnedDown) throw error;
      if (!isGone(error) && session.transaction !== 'idle') {
        throw new Refusal(
          `${messageOf(error)}. It is unknown whether this statement took effect, and whether the transaction is still open.`,
        );
      }
      this.#end(node);
      throw new Refusal(
        `The session on node ${node} has ended, and any uncommitted changes are rolled back. ` +
          'It is unknown whether this statement took effect.',
      );
    }
  }

  close(): void {
    for (const node of this.#byNode.keys()) this.#end(node);
  }

  #end(node: number): void {
    this.at(node)?.close();
    this.#byNode.delete(node);
    this.#ended.add(node);
  }
}
