/**
 * Manages the console's SQL sessions on one node. A session persists across HTTP requests, belongs to the caller that
 * opened it, and is closed after an idle timeout. It logs in like any other client, so SQL privileges alone determine
 * what it may do.
 */
import type { Timer } from '../../../../base/env/env.ts';
import type { PasswordClient } from '../../pgwire/login/password-login.ts';
import { SqlError } from '../../../../sql/errors/sql-error.ts';
import type {
  Done,
  QueryAnswer,
  QueryDone,
  Reports,
  SessionAnswer,
  SessionRequest,
  SqlProblem,
} from '../api.ts';
import type { Caller, SessionCall } from '../calls.ts';
import { Refusal } from '../calls.ts';
import { REPORTS } from '../reports/all-reports.ts';
import { signalSession } from '../reports/busy-sessions.ts';
import type { ReportPorts } from '../reports/report.ts';
import { Viewer } from '../reports/viewer.ts';
import type { ClientPorts, Login } from './prompt-client.ts';
import { PromptClient } from './prompt-client.ts';
import { passwordForms } from '../../../../base/saslprep.ts';

export interface PromptPorts extends ClientPorts {
  readonly reports: ReportPorts;
  readonly self: number;
  /**
   * Verifies a password. It is required of every local client, even one that the authentication rules trust, because
   * the client may be a proxy or tunnel to only this port. If undefined, the rules alone decide. Throws `SqlError`
   * while the roles cannot be read.
   */
  readonly verifyPassword:
    | ((client: Omit<PasswordClient, 'isEncrypted'>) => Promise<boolean>)
    | undefined;
}

interface Session {
  readonly client: PromptClient;
  readonly owner: string;
  /** The query whose result has not been fetched yet, if any. */
  query: Promise<QueryDone> | undefined;
  isBusy: boolean;
  idle: Timer | undefined;
}

const SESSIONS_MAX = 32;
/** Maximum number of sessions per owner, so that one caller cannot take them all. */
const SESSIONS_PER_OWNER_MAX = 16;
const IDLE_MAX_MS = 300_000;
/**
 * How long a request waits for a query before responding with `running`. It is well below the HTTP connection's time
 * limit.
 */
const ANSWER_WITHIN_MS = 8000;
const TOKEN_BYTES = 24;
const DEFAULT_NAME = 'quorate';
const PASSWORD_HINT =
  'The SQL prompt requires a password even for local users. Set one in psql (ALTER ROLE ... PASSWORD), ' +
  'or start the node with --console-sql trust.';

export class PromptSessions {
  readonly #ports: PromptPorts;
  /** The sessions by token, least recently used first. */
  readonly #sessions = new Map<string, Session>();

  constructor(ports: PromptPorts) {
    this.#ports = ports;
  }

  async open(request: SessionRequest, caller: Caller): Promise<SessionAnswer> {
    const { self: node, env } = this.#ports;
    const login = loginOf(request, caller);
    const unknown = await this.#checkLocalPassword(login, caller);
    if (unknown !== undefined) return { error: unknown };
    let client = new PromptClient(this.#ports, caller);
    let error = await client.logIn(login);
    const [, older] = passwordForms(login.password ?? '');
    if (error?.code === '28P01' && older !== undefined) {
      client = new PromptClient(this.#ports, caller);
      error = await client.logIn({ ...login, password: older });
    }
    if (error !== undefined) return { error };
    const owner = ownerOf(caller);
    if (!this.#evictIdleSession(owner)) {
      client.close();
      const message = 'too many console sessions on this node';
      return { error: { severity: 'FATAL', code: '53300', message } };
    }
    const token = `${node}.${Buffer.from(env.random.bytes(TOKEN_BYTES)).toString('hex')}`;
    this.#touch(token, { client, owner, query: undefined, isBusy: false, idle: undefined });
    const { user, database } = login;
    const role = this.#ports.reports.inspector.roleName(client.processId) ?? user;
    return { session: token, node, user, role, database };
  }

  async answer(call: SessionCall, caller: Caller): Promise<unknown> {
    const session = this.#sessions.get(call.session);
    const isOver = session?.client.isOpen === false && session.query === undefined;
    if (session?.owner !== ownerOf(caller) || isOver) {
      throw new Refusal(410, 'the session has ended, and any open transaction was rolled back');
    }
    this.#touch(call.session, session);
    switch (call.kind) {
      case 'query':
        session.query = this.#exclusively(session, () => session.client.query(call.sql));
        return this.#await(session);
      case 'wait':
        return this.#await(session);
      case 'cancel':
        session.client.cancel();
        return { text: 'The statement is being canceled.' } satisfies Done;
      case 'keep':
        return { text: 'The session stays open.' } satisfies Done;
      case 'close':
        this.#close(call.session);
        return { text: 'The session is closed.' } satisfies Done;
      case 'report':
        return this.#asViewer(session, (viewer) =>
          computeReport(viewer, this.#ports.reports, call),
        );
      case 'cancel-other':
        return this.#asViewer(session, (viewer) => signalSession(viewer, call.signal));
    }
  }

  /**
   * Checks a local caller's password, and returns the error if it is missing or wrong. Remote callers already
   * authenticate with every HTTP request.
   */
  async #checkLocalPassword(
    { user, password }: Login,
    { login, address }: Caller,
  ): Promise<SqlProblem | undefined> {
    const { verifyPassword } = this.#ports;
    if (verifyPassword === undefined || login !== undefined) return undefined;
    try {
      if (password !== undefined && (await verifyPassword({ user, password, address })))
        return undefined;
    } catch (error) {
      if (!(error instanceof SqlError)) throw error;
      return { severity: 'FATAL', code: error.sqlState, message: error.message };
    }
    const message =
      password === undefined
        ? 'a password is required'
        : `password authentication failed for user "${user}"`;
    return { severity: 'FATAL', code: '28P01', message, hint: PASSWORD_HINT };
  }

  #asViewer<T>(session: Session, work: (viewer: Viewer) => Promise<T>): Promise<T> {
    return this.#exclusively(session, () => {
      const viewer = new Viewer(session.client, this.#ports.env, this.#ports.reports.inspector);
      return work(viewer).finally(() => viewer.close());
    });
  }

  #exclusively<T>(session: Session, work: () => Promise<T>): Promise<T> {
    if (session.isBusy)
      throw new Refusal(
        409,
        'a statement is already running in this session: wait for it or cancel it',
      );
    session.isBusy = true;
    return work().finally(() => (session.isBusy = false));
  }

  async #await(session: Session): Promise<QueryAnswer> {
    const { query } = session;
    if (query === undefined) throw new Refusal(409, 'no statement is running in this session');
    const answer = await new Promise<QueryAnswer>((resolve) => {
      const timer = this.#ports.env.scheduler.after(ANSWER_WITHIN_MS, () =>
        resolve({ state: 'running' }),
      );
      void query.then(resolve).then(() => timer.cancel());
    });
    if (answer.state === 'done' && session.query === query) session.query = undefined;
    return answer;
  }

  #touch(token: string, session: Session): void {
    session.idle?.cancel();
    session.idle = this.#ports.env.scheduler.after(IDLE_MAX_MS, () => this.#close(token));
    this.#sessions.delete(token);
    this.#sessions.set(token, session);
  }

  #close(token: string): void {
    const session = this.#sessions.get(token);
    this.#sessions.delete(token);
    session?.idle?.cancel();
    session?.client.close();
  }

  /**
   * Makes sure that another session fits, by closing the owner's least recently used idle one if necessary. Abandoned
   * pages leave such sessions behind. A session in a transaction is not idle. Returns false if none can be closed.
   */
  #evictIdleSession(owner: string): boolean {
    const own = [...this.#sessions].filter(([, session]) => session.owner === owner);
    if (own.length < SESSIONS_PER_OWNER_MAX && this.#sessions.size < SESSIONS_MAX) return true;
    const [oldest] = own.find(([, { isBusy, client }]) => !isBusy && !client.isInTransaction) ?? [];
    if (oldest !== undefined) this.#close(oldest);
    return oldest !== undefined;
  }
}

/**
 * Returns the identity that owns a session. A session was authenticated for one address, encryption state and user, so
 * no other caller may use it.
 */
function ownerOf({ address, encryption, login }: Caller): string {
  return JSON.stringify([address, encryption !== undefined, login?.user]);
}

function loginOf(request: SessionRequest, { login }: Caller): Login {
  const database = request.database ?? DEFAULT_NAME;
  if (login === undefined)
    return { user: request.user ?? DEFAULT_NAME, password: request.password, database };
  if ((request.user ?? login.user) !== login.user) {
    throw new Refusal(403, `the SQL prompt must run as the authenticated user "${login.user}"`);
  }
  return { ...login, database };
}

async function computeReport(
  viewer: Viewer,
  ports: ReportPorts,
  { name, argument }: Extract<SessionCall, { kind: 'report' }>,
): Promise<object> {
  if (!Object.hasOwn(REPORTS, name)) {
    throw new Refusal(400, `"name" must be one of ${Object.keys(REPORTS).join(', ')}`);
  }
  const report = await REPORTS[name as keyof Reports](viewer, ports, argument);
  return { ...report, problems: viewer.problems };
}
