/**
 * Runs one node on the real clock, network and disk until it is asked to stop. `start` has already read the
 * configuration.
 *
 * Loading the node's modules is the slowest part of startup. `start` takes the directory lock before loading them. The
 * previous process cannot have made a lease promise after that point, so the loading time counts toward the wait that
 * follows a restart.
 */
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import type { NodeAddress } from '../../../../cluster/membership/membership-record.ts';
import { engineSizesOn } from '../../../../cluster/space/disk-shares.ts';
import { NodeMemory } from '../../../../sql/exec/node-memory.ts';
import { FIRST_DATABASE_NAMES } from '../../../../sql/functions/system/databases.ts';
import { Planner } from '../../../../sql/plan/planner.ts';
import { GarbageSweeper } from '../../../../sql/objects/table/indexes/garbage-sweeper.ts';
import { checkCatalogs } from '../../../../sql/monitoring/catalog-check.ts';
import { QUESTIONS } from '../../../../sql/session/questions.ts';
import type { StretchPassword } from '../../../../sql/session/session-api.ts';
import { SqlSessionFactory } from '../../../../sql/node/session-factory.ts';
import { EngineError } from '../../../../storage/engine/engine.ts';
import { LEVEL_ENGINE_DEFAULTS, LevelEngine } from '../../../../storage/engine/level-engine.ts';
import { LevelFiles } from '../../../../storage/engine/level-files.ts';
import { must } from '../../../../base/assert.ts';
import type { DescribedCounters } from '../../../../base/counter-descriptions.ts';
import { Counters } from '../../../../base/counters.ts';
import { DiskError } from '../../../../base/env/disk.ts';
import type { Logger } from '../../../../base/env/env.ts';
import { watchSize } from '../../../../base/env/node/disk/directory-size.ts';
import { diskSpaceOf } from '../../../../base/env/node/disk/disk-space.ts';
import { NodeDisk } from '../../../../base/env/node/disk/node-disk.ts';
import { NodeScratchFiles } from '../../../../base/env/node/disk/scratch-files.ts';
import { letHeapGrow } from '../../../../base/env/node/heap/heap-growth.ts';
import { keepTrimming } from '../../../../base/env/node/heap/freed-memory.ts';
import { nurseryPolicy } from '../../../../base/env/node/heap/nursery.ts';
import type { Latency } from '../../../../base/env/node/latency/delayed-ports.ts';
import { delayedDisk, delayedNetwork } from '../../../../base/env/node/latency/delayed-ports.ts';
import { preciseTimer } from '../../../../base/env/node/latency/precise-timer.ts';
import type { HttpServer } from '../../../../base/env/node/net/http-server.ts';
import { serveHttp } from '../../../../base/env/node/net/http-server.ts';
import { NodeCertificates } from '../../../../base/env/node/net/node-certificates.ts';
import { RefusalLog } from '../../../../base/env/node/net/refusal-log.ts';
import { tcpDialer } from '../../../../base/env/node/net/tcp-dialer.ts';
import { PublisherClient } from '../../client/publisher/publisher-client.ts';
import { clientSockets } from '../../../../base/env/node/net/tcp-sockets.ts';
import { nodeClock } from '../../../../base/env/node/node-clock.ts';
import { nodeRandom } from '../../../../base/env/node/node-random.ts';
import { nodeScheduler } from '../../../../base/env/node/node-scheduler.ts';
import { TcpNetwork } from '../../../../base/env/node/peers/tcp-network.ts';
import { osUserName } from '../../../../base/env/node/os-user.ts';
import { pinoLogger } from '../../../../base/env/node/pino-logger.ts';
import { heapLimitBytes, watchProcess } from '../../../../base/env/node/process-usage.ts';
import { PasswordStretcher } from '../../../../base/env/node/stretch-password.ts';
import { QuorateError } from '../../../../base/errors.ts';
import { nodeId } from '../../../../base/ids.ts';
import type { NetworkStatus } from '../../admin/status.ts';
import type { CallHandler } from '../../console/calls.ts';
import type { FaultyPorts } from '../../console/demo/faulty-ports.ts';
import { NodeConsole } from '../../console/node-console.ts';
import { whyNoPrompt } from '../../console/prompt/prompt-access.ts';
import { MetricsRecorder } from '../../history/metrics-recorder.ts';
import type { NodeConfig } from '../../node/config.ts';
import { listenAddressesOf } from '../../node/listen-addresses.ts';
import { membersOf } from '../../node/members.ts';
import {
  bufferPoolBytesOf,
  formatSize,
  heapBytesOf,
  heapFlags,
  heapLimitsOf,
  callWorkersOf,
} from '../../node/memory-shares.ts';
import { networkWarnings } from '../../node/network-trust.ts';
import { NodePages } from '../../node/node-pages.ts';
import type { Admission, NodePorts } from '../../node/node-ports.ts';
import { QuorateNode } from '../../node/quorate-node.ts';
import { verifyPassword, logInToMonitor } from '../../pgwire/login/password-login.ts';
import { RESERVED_CONNECTIONS } from '../../pgwire/server.ts';
import { DemoNode } from '../demo/demo-node.ts';
import { FlushedState } from '../directory/flushed-state.ts';
import { takeRequest, waitForRequest } from '../directory/operator-requests.ts';
import { NodeJoinHandler } from '../join/join-handler.ts';
import { finishRecovery } from '../recovery/after-recovery.ts';
import { damageIn, rebuildAdvice } from '../recovery/rebuild.ts';
import { SelfRepair, keepDamagedData } from '../recovery/self-repair.ts';
import { joinSharedPort } from '../shared-port/node-end.ts';
import { NodeBackupPorts } from '../stores/node-backup-ports.ts';
import { CallPool } from '../workers/call-pool.ts';
import { consoleFile } from './console-files.ts';
import type { EtcdPort } from './etcd-port.ts';
import { openEtcdPort } from './etcd-port.ts';
import { FATAL_ERROR, RESTART_AFTER_SHORTAGE, RESTART_TO_REPAIR, STOPPED } from './exit-codes.ts';
import { NodeControl } from './node-control.ts';
import { makeReplay } from './replay-process.ts';
import { SavedMembership } from './saved-membership.ts';
import type { ServiceNotifier } from './service-notifier.ts';
import { ResponsiveClock } from '../../../../base/responsive-clock.ts';
import { SHORTAGE_WAITS, isShortage } from '../../../../base/env/node/shortage.ts';
import { descriptors } from '../../../../base/env/node/descriptors.ts';
import { PROCESS_CACHES } from '../../../../base/cache/process-cache.ts';
import { V8HeapGauge } from '../../../../base/env/node/heap/v8-heap-gauge.ts';
import { omitStacksOfWrites } from './write-stacks.ts';
import { installHeapGauge } from '../../../../base/heap-gauge.ts';

/** Shorter than the 10 s that `docker stop` waits before it kills, with time left for the rest of the shutdown. */
const DRAIN_MAX_MS = 7000;

export interface NodeProcess {
  readonly config: NodeConfig;
  /** The data directory, which this process has locked. */
  readonly dir: string;
  /** When the directory was locked, on the monotonic clock. */
  readonly lockedMs: number;
  readonly service: ServiceNotifier;
  /** Set only if this very process was admitted as a new member. */
  readonly admission: Admission | undefined;
  /** The addresses from `--join`. They may include members that are missing from the node's membership record. */
  readonly join: readonly NodeAddress[];
  /** The delays of `--rtt` and `--sync-delay`. */
  readonly latency: Latency;
}

/** Runs the node, and resolves with the exit code after shutdown. */
export async function runNode(started: NodeProcess): Promise<number> {
  letHeapGrow();
  omitStacksOfWrites();
  const { config, dir, service } = started;
  const counters = new Counters();
  const log = pinoLogger(path.join(dir, 'log'), { node: config.nodeId }, counters);
  const servers: { node?: QuorateNode; etcd?: EtcdPort | undefined } = {};
  const control = new NodeControl(dir, config, log, () => servers.node?.isReady === true);
  warnOfHeap(config, log);
  for (const warning of networkWarnings(membersOf(config), config.settings)) {
    log.warn({}, `node: ${warning}`);
    process.stderr.write(`quorate: node ${config.nodeId}: ${warning}\n`);
  }
  if (started.latency.rttMs > 0 || started.latency.syncDelayMs > 0) {
    log.warn({ ...started.latency }, 'node: --rtt or --sync-delay slows this node down');
  }
  const certificates = await openCertificates(config, log);
  const known = new SavedMembership(dir, config, log);
  const mayRepair = (): boolean => config.settings.selfRepair && membersOf(known.config).length > 1;
  const repair = new SelfRepair(dir, log, mayRepair);
  const onFatal = fatalErrorHandler({ known, repair }, dir, log);
  process.on('uncaughtException', onFatal);
  process.on('unhandledRejection', onFatal);
  const demo = await DemoNode.ofProcess(config.nodeId);
  const opened = await openNode(
    started,
    { log, counters },
    {
      certificates,
      control,
      known,
      repair,
      onFatal,
      faulty: demo?.ports,
    },
  ).catch((error: unknown) => {
    const damage = damageIn(error);
    if (damage === undefined) throw error;
    log.error({ error: (error as Error).stack }, 'node: data is damaged');
    const advice = membersOf(config).length === 1 ? '' : `; ${rebuildAdvice(dir)}`;
    process.stderr.write(`quorate: ${damage}${advice}\n`);
    return undefined;
  });
  if (opened === undefined) return FATAL_ERROR;
  const { node, sessions, recorder, flushed } = opened;
  servers.node = node;
  control.reloader.attach(node, certificates);
  const passwords = new PasswordStretcher(nodeClock);
  const stretch: StretchPassword = (...hashed) => passwords.stretch(...hashed);
  const { consoleSql = demo === undefined ? 'password' : 'trust' } = config.settings;
  const own = new NodeConsole({
    node,
    recorder,
    inspector: sessions.inspector(),
    verifyPassword:
      consoleSql === 'trust' ? undefined : (client) => verifyPassword(node.login, client, stretch),
    makeReplay,
    whyNoPrompt: (caller) => whyNoPrompt(config, caller),
  });
  const answer: CallHandler =
    demo?.attach(node, own) ?? ((call, caller) => own.answer(call, caller));
  const http = await startHttpServer(node, config, {
    log,
    certificates,
    answer,
    stretch,
    recorder,
  });
  const isOwnName = ownNameCheck(config, certificates);
  const etcd = await openEtcdPort(config, { node, sessions, certificates, stretch, isOwnName });
  servers.etcd = etcd;
  await node.start();
  joinSharedPort(node, certificates);
  etcd?.start();
  recorder.start(() => NodeDisk.inBackground(path.join(dir, 'metrics')));
  repair.finish(node).catch(onFatal);
  finishRecovery(dir, node, log).catch(onFatal);
  known.catchUp(node, started.join, certificates).catch(onFatal);
  const sweeper = new GarbageSweeper(node.kv, { scheduler: nodeScheduler });
  sweeper.start();
  const autoAnalyze = sessions.autoAnalyze({
    isAnalyzing: config.settings.autovacuum,
    onError: (error) => log.warn({ error: String(error) }, 'sql: could not analyze a table'),
  });
  autoAnalyze.start();
  sessions.coord.start({
    warn: (message, error, database) =>
      log.warn({ error: String(error), database }, `coord: ${message}`),
  });
  sessions.subscriptions.start(log);
  const { sqlPort, httpPort, etcdPort } = config;
  log.info({ sqlPort, httpPort, etcdPort }, 'node: started');
  service.follow(() => {
    const why = node.whyNotReady;
    const state = why === undefined ? 'ready' : `not ready: ${why}`;
    return { isReady: why === undefined, text: [state, ...control.warnings].join('; ') };
  });
  const why = await Promise.race([nextSignal(), waitForRequest(dir, 'drain'), known.whenRemoved]);
  log.info({ why: why ?? 'drain' }, 'node: stopping');
  service.reportStopping();
  sweeper.stop();
  autoAnalyze.stop();
  // A second signal ends the drain without waiting for clients.
  if (why !== 'SIGINT') {
    const drained = Promise.all([etcd?.drain(DRAIN_MAX_MS), node.drain(DRAIN_MAX_MS)]);
    await Promise.race([drained, nextSignal()]);
  }
  await etcd?.close();
  void recorder.stop();
  await http.close();
  await node.stop();
  await flushed.stop();
  certificates?.close();
  return STOPPED;
}

/** Returns the handler for fatal errors, which reports the error and exits the process immediately. */
function fatalErrorHandler(
  { known, repair }: Pick<ProcessServices, 'known' | 'repair'>,
  dir: string,
  log: Logger,
): (error: unknown) => never {
  return (error) => {
    const isRepaired = repair.scheduleRepair(error);
    const text = isRepaired
      ? `${error.message}; the node will be rebuilt from the other members at its next start`
      : describeFatalError(error, known.config, dir);
    log.error({ error: text }, 'node: cannot go on');
    process.stderr.write(`quorate: ${text}\n`);
    if (isRepaired) process.exit(RESTART_TO_REPAIR);
    process.exit(isShortage(error) ? RESTART_AFTER_SHORTAGE : FATAL_ERROR);
  };
}

/** Waits for a stop signal. SIGTERM lets clients finish their transactions, and SIGINT stops the node immediately. */
function nextSignal(): Promise<'SIGTERM' | 'SIGINT'> {
  return new Promise((resolve) => {
    for (const signal of ['SIGTERM', 'SIGINT'] as const) process.once(signal, resolve);
  });
}

/** Loads the node's certificates, if it has any. Invalid certificates make startup fail. */
async function openCertificates(
  config: NodeConfig,
  log: Logger,
): Promise<NodeCertificates | undefined> {
  const { settings, nodeId: id } = config;
  if (settings.certs === undefined) return undefined;
  const host = membersOf(config).find((member) => member.id === id)?.host;
  const ports = { clock: nodeClock, scheduler: nodeScheduler, log };
  return NodeCertificates.open(settings.certs, host, ports);
}

/** The process-level services that a node uses. */
interface ProcessServices {
  readonly certificates: NodeCertificates | undefined;
  readonly control: NodeControl;
  readonly known: SavedMembership;
  readonly repair: SelfRepair;
  /** The fault-injecting ports. Set only in a demo. */
  readonly faulty: FaultyPorts | undefined;
  readonly onFatal: (error: unknown) => void;
}

interface OpenedNode {
  node: QuorateNode;
  sessions: SqlSessionFactory;
  recorder: MetricsRecorder;
  flushed: FlushedState;
}

async function openNode(
  started: NodeProcess,
  watched: { readonly log: Logger; readonly counters: Counters },
  services: ProcessServices,
): Promise<OpenedNode> {
  const { certificates, control, known, repair, onFatal, faulty } = services;
  await repair.begin();
  const { dir, lockedMs, admission } = started;
  const { log } = watched;
  const config = withinOpenFiles(started.config, log);
  const opened: Partial<OpenedNode> = {};
  const clock = faulty?.clock(nodeClock) ?? nodeClock;
  const responsive = new ResponsiveClock(clock, nodeScheduler);
  const env = { clock, responsive, random: nodeRandom, scheduler: nodeScheduler, ...watched };
  const peers = config.members.map(({ id, host, peerPort }) => ({
    id: nodeId(id),
    host,
    port: peerPort,
  }));
  const { clusterId, host, peerPort: port } = config;
  const { peerQueuesBytes, blockCacheBytes, writeBufferBytes, memoryBytes, containerBytes } =
    config.settings;
  const reception = new NodeJoinHandler({
    log,
    config: () => known.config,
    node: () => opened.node,
  });
  const onRemoved = (): void => known.markRemoved();
  const identity = { self: nodeId(config.nodeId), clusterId, certificates };
  const network = {
    ...identity,
    isNetworkInsecure: config.settings.isNetworkInsecure,
    host,
    port,
    peers,
    reception,
    onRemoved,
    queuesBytesMax: peerQueuesBytes,
    clock: env.responsive,
    onDropped: () => env.counters.netFramesDropped++,
    onTimeout: () => env.counters.netLinksTimedOut++,
  };
  const stateDir = path.join(dir, 'state');
  const scratch = new NodeScratchFiles(path.join(dir, 'scratch'), {
    onDropped: () => log.warn({}, 'node: closed a scratch file that was left open'),
  });
  const flushed = new FlushedState(stateDir, log);
  const engine = new LevelEngine(stateDir, {
    ...LEVEL_ENGINE_DEFAULTS,
    cacheBytes: blockCacheBytes,
    ...engineSizesOn(diskSpaceOf(dir), { ...LEVEL_ENGINE_DEFAULTS, writeBufferBytes }),
    shortages: SHORTAGE_WAITS,
    afterSync: () => flushed.afterSync(),
  });
  const usage = watchProcess(dir);
  const dataSize = watchSize(['raft', 'state', 'scratch'].map((name) => path.join(dir, name)));
  const real = {
    network: new TcpNetwork(network, log),
    disk: new NodeDisk(path.join(dir, 'raft')),
  };
  const memory = new NodeMemory(config.settings.statementsBytes, nurseryPolicy(env.scheduler));
  memory.caches.include(PROCESS_CACHES);
  const budgetBytes = config.settings.memoryBytes ?? config.settings.containerBytes;
  const heapUsers = { caches: memory.caches, onCrowding: letHeapGrow };
  installHeapGauge(new V8HeapGauge(heapLimitsOf(budgetBytes, heapLimitBytes()), heapUsers));
  Buffer.poolSize = bufferPoolBytesOf(budgetBytes);
  keepTrimming(env.scheduler);
  // The default of a demo is not saved, so that its directory can be moved or copied.
  const demoBackupDir = faulty === undefined ? undefined : path.join(dir, '..', 'backups');
  const { backupDir = demoBackupDir } = config.settings;
  const ports: NodePorts = {
    env,
    ...withDelays(real, started.latency, faulty, watched.counters),
    sockets: clientSockets(certificates),
    rules: control.reloader.rules,
    osUser: osUserName(),
    engine,
    scratch,
    backup: new NodeBackupPorts({ ...config.settings, backupDir }, dir),
    sqlBudget: memory,
    usage: () => {
      const used = usage();
      const more = { repairsLastDay: repair.countToday, diskUsedBytes: dataSize() };
      return {
        ...used,
        dataDir: dir,
        counters: { ...used.counters, ...(more satisfies DescribedCounters) },
      };
    },
    networkStatus: () => networkStatusOf(services),
    makeSessions: (kv, isReady, backups) =>
      (opened.sessions = new SqlSessionFactory(kv, env, {
        planner: new Planner(),
        databases: FIRST_DATABASE_NAMES,
        isReady,
        backups,
        publishers: new PublisherClient({ dialer: tcpDialer, scheduler: env.scheduler }),
        scratch,
        callRunner: new CallPool(
          callWorkersOf(memoryBytes ?? containerBytes, heapLimitBytes()),
          memory,
          log,
        ),
        memory,
        nodeStatus: () => {
          opened.node?.measurePeers();
          const status = opened.recorder?.status();
          return status && { nodeId: status.nodeId, json: JSON.stringify(status) };
        },
        sqlAddress: () => opened.node?.sqlAddress,
        clientRules: {
          written: () => control.reloader.written(),
          reload: () => control.reloadHost(),
        },
        serverSettings: new Map([
          ['autovacuum', config.settings.autovacuum ? 'on' : 'off'],
          ['data_directory', dir],
          ...listenSettings(config),
          ['ssl', certificates === undefined ? 'off' : 'on'],
          ['max_connections', String(config.settings.connectionsMax)],
          ['superuser_reserved_connections', String(RESERVED_CONNECTIONS)],
          ['port', String(config.sqlPort)],
        ]),
      })),
    aloneSinceMs: lockedMs,
    admission,
    saveMembership: (membership) => known.save(membership),
    onRemoved,
    isLossAccepted: () => {
      const isAccepted = takeRequest(dir, 'accept-loss');
      if (isAccepted) keepDamagedData(dir);
      return isAccepted;
    },
    onFatal,
  };
  try {
    await flushed.prepare();
    const node = await QuorateNode.open(config, ports);
    opened.node = node;
    opened.recorder = new MetricsRecorder(node);
    new LevelFiles(new NodeDisk(stateDir), nodeScheduler).scrubInBackground(onFatal);
    flushed.start(onFatal);
    return { node, sessions: must(opened.sessions), recorder: opened.recorder, flushed };
  } catch (error) {
    if (repair.scheduleRepair(error)) {
      // If the node was already assembled, parts of it may be running. Only exiting the process stops them.
      if (opened.sessions !== undefined) onFatal(error);
      process.stderr.write(
        `quorate: ${error.message}; rebuilding the node from the other members\n`,
      );
      await engine.close();
      return openNode({ ...started, admission: undefined }, watched, services);
    }
    if (isDiskFailure(error)) onFatal(error);
    throw error;
  }
}

/** Lowers `max_connections` to what the limit on open files allows. The lower value is not saved. */
function withinOpenFiles(config: NodeConfig, log: Logger): NodeConfig {
  const { limit, sessionsMax: connectionsMax } = descriptors();
  if (config.settings.connectionsMax <= connectionsMax) return config;
  const text = `max_connections is lowered to ${connectionsMax}, because the process may open only ${limit} files; raise that limit (ulimit -n)`;
  log.warn({}, `node: ${text}`);
  process.stderr.write(`quorate: node ${config.nodeId}: ${text}\n`);
  return { ...config, settings: { ...config.settings, connectionsMax } };
}

/** Adds the emulated latency and the faults of a demo. Without them, the ports are used directly. */
function withDelays(
  real: Pick<NodePorts, 'network' | 'disk'>,
  { rttMs, syncDelayMs }: Latency,
  faulty: FaultyPorts | undefined,
  counters: Counters,
): Pick<NodePorts, 'network' | 'disk'> {
  const ports = { timer: preciseTimer, counters };
  const network = rttMs === 0 ? real.network : delayedNetwork(real.network, () => rttMs / 2, ports);
  const disk = syncDelayMs === 0 ? real.disk : delayedDisk(real.disk, () => syncDelayMs, ports);
  if (faulty === undefined) return { network, disk };
  return { network: faulty.network(network, ports), disk: faulty.disk(disk, ports) };
}

function networkStatusOf({ certificates, control, known, repair }: ProcessServices): NetworkStatus {
  const { expiresMs, warning } = certificates?.status ?? {};
  return {
    certificatesExpireMs: expiresMs,
    warnings: [
      ...networkWarnings(membersOf(known.config), known.config.settings),
      ...(warning === undefined ? [] : [`certificates: ${warning}`]),
      ...repair.warnings,
      ...control.warnings,
    ],
  };
}

/** Describes a fatal error for the operator, with advice. Only unexpected errors include a stack trace. */
function describeFatalError(error: unknown, config: NodeConfig, dir: string): string {
  const damage = error instanceof QuorateError ? damageIn(error) : undefined;
  if (damage !== undefined) {
    return membersOf(config).length === 1 ? damage : `${damage}; ${rebuildAdvice(dir)}`;
  }
  const stack = error instanceof Error ? (error.stack ?? error.message) : String(error);
  return `node ${config.nodeId} cannot continue: ${isDiskFailure(error) ? error.message : stack}`;
}

/** Returns the listen addresses as PostgreSQL's `listen_addresses` and `unix_socket_directories` settings. */
function listenSettings(config: NodeConfig): readonly (readonly [string, string])[] {
  const addresses = listenAddressesOf(config);
  const hosts = addresses.flatMap((each) => ('host' in each ? each.host : []));
  const directories = addresses.flatMap((each) => ('path' in each ? path.dirname(each.path) : []));
  return [
    ['listen_addresses', hosts.join(',')],
    ['unix_socket_directories', directories.join(',')],
  ];
}

function isDiskFailure(error: unknown): error is QuorateError {
  if (error instanceof QuorateError && error.cause instanceof DiskError) return true;
  return error instanceof DiskError || (error instanceof EngineError && error.code === 'engine_io');
}

interface PageParts {
  readonly log: Logger;
  readonly certificates: NodeCertificates | undefined;
  readonly answer: CallHandler;
  readonly stretch: StretchPassword;
  readonly recorder: MetricsRecorder;
}

const CATALOG_CHECK_MS = 60_000;

function startHttpServer(
  node: QuorateNode,
  config: NodeConfig,
  { log, certificates, answer, stretch, recorder }: PageParts,
): Promise<HttpServer> {
  const { host, httpPort: port, settings } = config;
  const pages = new NodePages({
    log,
    node,
    status: () => recorder.status(),
    peerStatuses: async () =>
      (await node.kv.peers.askPeers(QUESTIONS.status, {})).flatMap((report) => report?.json ?? []),
    checkCatalogs: () => checkCatalogs(node.kv, node.env, AbortSignal.timeout(CATALOG_CHECK_MS)),
    logIn: (client) => logInToMonitor(node.login, client, stretch),
    isOwnName: ownNameCheck(config, certificates),
    console: { file: consoleFile, answer },
    hasCertificates: certificates !== undefined,
    isNetworkInsecure: settings.isNetworkInsecure,
  });
  const refusals = new RefusalLog(log);
  return serveHttp({ host, port, certificates, refusals }, (request) => pages.answer(request));
}

/** Returns a function that checks whether a lower-case host name belongs to this machine. */
function ownNameCheck(
  config: NodeConfig,
  certificates: NodeCertificates | undefined,
): (name: string) => boolean {
  const { host, nodeId: id } = config;
  const ownMembers = membersOf(config).filter((member) => member.id === id);
  const names = [host, os.hostname(), ...ownMembers.map((member) => member.host)].map((name) =>
    name.toLowerCase(),
  );
  return (name) => names.includes(name) || certificates?.own.checkHost(name) !== undefined;
}

/**
 * Warns if the heap can outgrow its share of `--memory`. The limit is a V8 flag that must be given when the process is
 * launched.
 */
function warnOfHeap({ nodeId: id, settings }: NodeConfig, log: Logger): void {
  const { memoryBytes } = settings;
  const limit = heapLimitBytes();
  if (memoryBytes === undefined || limit <= heapBytesOf(settings)) return;
  const flags = heapFlags(memoryBytes).join(' ');
  const what = `the heap may grow to ${formatSize(limit)}, beyond its share of --memory`;
  log.warn({ heapLimitBytes: limit }, `node: ${what}`);
  process.stderr.write(`quorate: node ${id}: ${what}; start it with: node ${flags}\n`);
}
