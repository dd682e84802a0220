/** The sessions of a node, and what they share: parsed statements, plans, the known catalog, sequences. */
import { cancellationOf } from '../../src/base/cancellation.ts';
import type { MaybePromise } from '../../src/base/maybe-promise.ts';
import { isPromise } from '../../src/base/maybe-promise.ts';
import type { ScratchFiles } from '../../src/base/scratch.ts';
import type { KvClient } from '../../src/kv/kv-client.ts';
import { CatalogCache } from '../catalog/catalog-cache.ts';
import { CatalogNews } from '../catalog/catalog-news.ts';
import { terminated } from './backend-signals.ts';
import { admit, applicantOf, knownRoles } from './login.ts';
import { NotificationQueue } from './notification-queue.ts';
import { firstSettings } from '../schema/roles/role-settings.ts';
import type { RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import { NodeMemory } from '../exec/node-memory.ts';
import { ObjectIds } from '../schema/object-ids.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { LeaderRuns } from './run/row-program.ts';
import { PeerPrograms } from './run/peer-programs.ts';
import { scanRunner } from './run/scan-runner.ts';
import { answerPeer } from './peer-sessions.ts';
import { PlanCache } from './run/plan-cache.ts';
import { PointTexts } from './run/point-texts.ts';
import { SequenceAllocator } from './sequence-allocator.ts';
import type {
  Applicant,
  ClientRules,
  Session,
  SessionFactory,
  SessionOptions,
} from './session-api.ts';
import type { SharedState } from './session-context.ts';
import { SessionContext } from './session-context.ts';
import type { SessionEnv } from './session-env.ts';
import { QuorateSession } from './session.ts';
import { StatementCache } from './run/statement-cache.ts';
import { SystemCatalogs } from './system-rows.ts';
import type { StatementPlanner } from '../plan/statement-planner.ts';
import type { AutoAnalyzeOptions } from '../statistics/auto-analyze.ts';
import { AutoAnalyze } from '../statistics/auto-analyze.ts';
import { ChangeCounts } from '../statistics/change-counts.ts';

export interface SessionFactoryOptions {
  readonly planner: StatementPlanner;
  /** Names a client may connect to; they all mean the one database. Undefined: any. */
  readonly databases?: readonly string[];
  /** False until the cluster serves: then 57P03. */
  readonly isReady?: () => boolean;
  /** Missing: there are none that could change. */
  readonly clientRules?: ClientRules;
  /** For what statements cannot hold in memory. Missing: they fail then. */
  readonly scratch?: ScratchFiles;
  /** What the operators of all statements may hold together; missing: `work_mem` is all that bounds them. */
  readonly memory?: NodeMemory;
  /** Settings whose value this node decides: how many connections it takes, its port. */
  readonly serverSettings?: ReadonlyMap<string, string>;
}

export class SqlSessionFactory implements SessionFactory {
  readonly #shared: SharedState;
  readonly #options: SessionFactoryOptions;

  constructor(kv: KvClient, env: SessionEnv, options: SessionFactoryOptions) {
    const catalogCache = new CatalogCache();
    catalogCache.onRoles = () => {
      for (const session of this.#shared.sessions.values()) session.renewUser();
    };
    const news = new CatalogNews(kv, catalogCache);
    kv.onSchemaChange((table) => news.hear(table));
    this.#options = options;
    this.#shared = {
      kv,
      env,
      catalogCache,
      changes: new ChangeCounts(),
      planner: options.planner,
      clientRules: options.clientRules,
      scratch: options.scratch,
      memory: options.memory ?? new NodeMemory(),
      startedMs: env.clock.wallMs(),
      statements: new StatementCache(),
      plans: new PlanCache(catalogCache),
      pointTexts: new PointTexts(),
      leaderRuns: new LeaderRuns(),
      sequences: new SequenceAllocator(kv, env),
      systemCatalogs: new SystemCatalogs(env, catalogCache),
      sessions: new Map(),
      objectIds: new ObjectIds(kv),
      notifications: new NotificationQueue(kv, env),
    };
    kv.onQuestion((question) => answerPeer(this.#shared, question));
    const peers = new PeerPrograms(this.#shared);
    kv.onProgram((program, txn) => peers.run(program, txn));
    kv.onScanProgram(scanRunner(this.#shared));
  }

  /** What keeps the statistics of these sessions' tables current, once it is started. */
  autoAnalyze(options: AutoAnalyzeOptions): AutoAnalyze {
    return new AutoAnalyze(this.#shared, options);
  }

  applicant(user: string): MaybePromise<Applicant> {
    this.#checkReady();
    const roles = knownRoles(this.#shared);
    if (!isPromise(roles)) return applicantOf(this.#shared, roles, user);
    return roles.then((found) => applicantOf(this.#shared, found, user));
  }

  async open(options: SessionOptions): Promise<Session> {
    this.#checkReady();
    this.#checkDatabase(options);
    return this.#open(options, await knownRoles(this.#shared));
  }

  #checkReady(): void {
    if (this.#options.isReady?.() !== false) return;
    throw new SqlError(SQLSTATE.CANNOT_CONNECT_NOW, 'the cluster is starting up', {
      severity: 'FATAL',
    });
  }

  #checkDatabase({ database, user }: SessionOptions): void {
    const { databases } = this.#options;
    // Clients that name no database ask for one called like the user.
    if (databases !== undefined && database !== user && !databases.includes(database)) {
      throw new SqlError(SQLSTATE.INVALID_CATALOG_NAME, `database "${database}" does not exist`, {
        severity: 'FATAL',
        hint: `There is one database: "${databases[0]}".`,
      });
    }
  }

  #open(options: SessionOptions, roles: RolesDescriptor): Session {
    const { user, parameters, defaults = [] } = options;
    const role = admit(this.#shared, roles, options);
    const ctx = new SessionContext(this.#shared, options, this.#options.serverSettings);
    const ofRole = firstSettings(roles, role?.oid ?? 0);
    ctx.settings.setDefaults(parameters, new Map([...defaults, ...ofRole]));
    const session = new QuorateSession(ctx);
    this.#shared.sessions.set(options.processId, {
      user,
      remote: options.remote,
      encryption: options.encryption,
      role: () => ctx.settings.config.sessionUser,
      cancel: () => session.cancel(),
      terminate: () => options.onFatal(terminated()),
      activity: () => session.activity(),
      lockOwners: () => [ctx.advisory.group, cancellationOf(ctx.signal)],
      renewUser: () => ctx.settings.renewUser(),
    });
    return session;
  }
}
