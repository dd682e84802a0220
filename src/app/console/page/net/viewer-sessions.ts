/**
 * The SQL sessions in which the tabs fetch reports and run actions, one for each database. A session runs one request
 * at a time, and is reopened after a failure.
 */
import type { InSession } from '../../api.ts';
import type { Login } from './sql-session.ts';
import { DEFAULT_NAME, LoginRefusal, SqlSession, isGone } from './sql-session.ts';

/** A node allows each caller only a few sessions, so the least recently used one is closed beyond this number. */
const SESSIONS_MAX = 3;

export class ViewerSessions {
  readonly #login: Login;
  /** Least recently used first. */
  readonly #byDatabase = new Map<string, ViewerSession>();

  constructor(login: Login) {
    this.#login = login;
  }

  /** Sends a request in a session of `database`, which defaults to the login's. */
  use<Answer>(ask: (id: InSession) => Promise<Answer>, database?: string): Promise<Answer> {
    const name = database ?? this.#login.database ?? DEFAULT_NAME;
    const session =
      this.#byDatabase.get(name) ?? new ViewerSession({ ...this.#login, database: name });
    this.#byDatabase.delete(name);
    this.#byDatabase.set(name, session);
    for (const old of [...this.#byDatabase.keys()].slice(0, -SESSIONS_MAX)) this.#close(old);
    return session.use(ask);
  }

  /** Closes all sessions. An open session would keep its database from being dropped. */
  close(): void {
    for (const name of this.#byDatabase.keys()) this.#close(name);
  }

  #close(name: string): void {
    this.#byDatabase.get(name)?.closeWhenIdle();
    this.#byDatabase.delete(name);
  }
}

class ViewerSession {
  readonly #login: Login;
  #session: SqlSession | undefined;
  #last: Promise<unknown> = Promise.resolve();
  /** A remembered authentication failure, so that a rejected login is not retried on every poll. */
  #refusal: LoginRefusal | undefined;

  constructor(login: Login) {
    this.#login = login;
  }

  use<Answer>(ask: (id: InSession) => Promise<Answer>): Promise<Answer> {
    const answer = this.#last.then(() =>
      this.#send(ask).catch((error: unknown) => {
        if (isGone(error)) return this.#send(ask);
        throw error;
      }),
    );
    this.#last = answer.catch(() => undefined);
    return answer;
  }

  closeWhenIdle(): void {
    void this.#last.then(() => this.#close());
  }

  #close(): void {
    this.#session?.close();
    this.#session = undefined;
  }

  async #send<Answer>(ask: (id: InSession) => Promise<Answer>): Promise<Answer> {
    if (this.#refusal !== undefined) throw this.#refusal;
    try {
      this.#session ??= await SqlSession.open(this.#login);
      return await ask(this.#session.id);
    } catch (error) {
      if (error instanceof LoginRefusal && error.problem.code.startsWith('28'))
        this.#refusal = error;
      this.#close();
      throw error;
    }
  }
}
