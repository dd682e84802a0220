/**
 * The SQL session used to fetch the activity lists and cancel statements. It runs one request at a time, and is
 * reopened after a failure.
 */
import type { InSession } from '../../api.ts';
import { Refusal } from '../net/requests.ts';
import type { Login } from '../net/sql-session.ts';
import { LoginRefusal, SqlSession, isGone } from '../net/sql-session.ts';

export class ActivitySession {
  readonly #login: Login;
  #session: SqlSession | undefined;
  #last: Promise<unknown> = Promise.resolve();
  /** A remembered authentication failure, so that a rejected login is not retried on every poll. */
  #refusal: Refusal | undefined;

  constructor(login: Login) {
    this.#login = login;
  }

  use<Answer>(ask: (id: InSession) => Promise<Answer>): Promise<Answer> {
    const answer = this.#last.then(() =>
      this.#fetchActivity(ask).catch((error: unknown) => {
        if (isGone(error)) return this.#fetchActivity(ask);
        throw error;
      }),
    );
    this.#last = answer.catch(() => undefined);
    return answer;
  }

  close(): void {
    this.#session?.close();
    this.#session = undefined;
  }

  async #fetchActivity<Answer>(ask: (id: InSession) => Promise<Answer>): Promise<Answer> {
    if (this.#refusal !== undefined) throw this.#refusal;
    try {
      this.#session ??= await SqlSession.open(this.#login);
      return await ask(this.#session.id);
    } catch (error) {
      if (error instanceof LoginRefusal && error.problem.code.startsWith('28')) {
        this.#refusal = new Refusal(`${error.message} (log in from the SQL panel of the Live tab)`);
      }
      this.close();
      throw this.#refusal ?? error;
    }
  }
}
