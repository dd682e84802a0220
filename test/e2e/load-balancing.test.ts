/** Runs the manual's HAProxy and PgBouncer in front of three nodes that require TLS and passwords. */
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { serialize } from 'pg-protocol';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import type { ConnectOptions } from '../../src/app/client/login.ts';
import { WireClient } from '../../src/app/client/wire-client.ts';
import { nodeOfProcess } from '../../base/process-ids.ts';
import { Command } from '../support/command.ts';
import { freePorts } from '../support/free-ports.ts';
import { ProcessCluster, until } from '../support/process-cluster.ts';
import { SqlProxies, manualBlock, wantsProxies } from '../support/sql-proxies.ts';

const HOST = '127.0.0.1';
const SHOP = { host: HOST, user: 'shop', password: 'secret' };
const SLEEP = 'SELECT pg_sleep(600)';

const open: WireClient[] = [];
let root: string;
let cluster: ProcessCluster;
let proxies: SqlProxies;
/** A superuser's session on node 1, which no test disturbs. */
let admin: WireClient;
let ca: string;
let [balancerPort, poolerPort] = [0, 0];

async function connect(options: ConnectOptions): Promise<WireClient> {
  const client = await WireClient.connect(options);
  open.push(client);
  return client;
}

const balanced = (more: Partial<ConnectOptions> = {}): Promise<WireClient> =>
  connect({ ...SHOP, port: balancerPort, database: 'postgres', tls: { ca }, ...more });
const pooled = (database: string, more: Partial<ConnectOptions> = {}): Promise<WireClient> =>
  connect({ ...SHOP, port: poolerPort, database, ...more });

async function valueOf(client: WireClient, text: string): Promise<string | null | undefined> {
  return (await client.query(text)).at(-1)?.rows[0]?.[0];
}

const nodeOf = async (client: WireClient): Promise<number> =>
  nodeOfProcess(Number(await valueOf(client, 'SELECT pg_backend_pid()')));
const eventually = <T>(what: string, ask: () => Promise<T | false> | T | false): Promise<T> =>
  until(what, ask, () => `\n${proxies.output}`);

/** Opens transactions until one runs on the node. The others stay open, so that a pool must add connections. */
function transactionOn(id: number, connectOne: () => Promise<WireClient>): Promise<WireClient> {
  return eventually(`a transaction on node ${id}`, async () => {
    const client = await connectOne();
    await client.query('BEGIN');
    return (await nodeOf(client)) === id && client;
  });
}

async function sleeperCount(): Promise<number> {
  const where = `state = 'active' AND query = '${SLEEP}'`;
  return Number(await valueOf(admin, `SELECT count(*) FROM pg_stat_activity WHERE ${where}`));
}

/** Resolves once the statement runs. `error` then resolves when it has failed. */
async function startSleeping(client: WireClient): Promise<{ error: Promise<unknown> }> {
  const error = client.query(SLEEP).catch((thrown: unknown) => thrown);
  await eventually('the statement', async () => (await sleeperCount()) === 1);
  return { error };
}

function sendCancel(port: number, processId: number, secret: number): Promise<unknown> {
  const socket = net.connect(port, HOST).resume();
  socket.write(serialize.cancel(processId, secret));
  return once(socket, 'close');
}

describe.runIf(wantsProxies())('the configurations in the manual', () => {
  beforeAll(async () => {
    proxies = new SqlProxies();
    root = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-e2e-'));
    const at = (name: string): string => path.join(root, name);
    expect(await new Command(['cert', 'ca', '--certs', at('ca')]).exit).toBe(0);
    const certificate = ['cert', 'node', HOST, '--certs', at('certs'), '--ca', at('ca')];
    expect(await new Command(certificate).exit).toBe(0);
    ca = fs.readFileSync(at('certs/ca.crt'), 'utf8');
    cluster = await ProcessCluster.start({ hasRelays: true, flags: ['--certs', at('certs')] });
    admin = await cluster.connect(1);
    await admin.query(manualBlock('sql'));
    await admin.query(`CREATE ROLE shop LOGIN PASSWORD 'secret';
      CREATE TABLE stock (id int PRIMARY KEY, n int); INSERT INTO stock VALUES (1, 0), (2, 0);
      GRANT ALL ON stock TO shop`);
    for (const { id, dir } of cluster.nodes) {
      const client = await cluster.connect(id);
      fs.writeFileSync(path.join(dir, 'hba.conf'), 'hostssl all all all scram-sha-256\n');
      await client.query('SELECT pg_reload_conf()');
      client.close();
    }
    [balancerPort = 0, poolerPort = 0] = await freePorts(2);
    proxies.startHaproxy(balancerPort, cluster.nodes);
    proxies.startPgBouncer(poolerPort, balancerPort, ca);
    await eventually('HAProxy', () => balanced().catch(() => false as const));
    await eventually('PgBouncer', () => pooled('shop').catch(() => false as const));
  });

  afterEach(() => {
    for (const client of open.splice(0)) client.close();
  });

  afterAll(async () => {
    await proxies.stop();
    await cluster.stop();
    fs.rmSync(root, { recursive: true, force: true });
  });

  it('require the right password, and hide the verifiers from other roles', async () => {
    await expect(balanced({ password: 'wrong' })).rejects.toMatchObject({ code: '28P01' });
    await expect(pooled('shop', { password: 'wrong' })).rejects.toThrow(/authentication failed/);
    await expect(pooled('shop', { user: 'nobody' })).rejects.toThrow(/no such user|failed/);
    const client = await pooled('shop');
    const who = 'SELECT current_user || ssl::text FROM pg_stat_ssl WHERE pid = pg_backend_pid()';
    expect(await valueOf(client, who)).toBe('shoptrue');
    const lookUp = client.query("SELECT pgbouncer_login('shop')");
    await expect(lookUp).rejects.toMatchObject({ code: '42501' });
  });

  it('share a session in transaction pooling, and keep transactions apart', async () => {
    const [a, b] = [await pooled('shop'), await pooled('shop')];
    await a.query("SET lock_timeout = '7s'");
    expect(await valueOf(b, 'SHOW lock_timeout')).toBe('7s');
    await b.query('RESET lock_timeout');
    for (const client of [a, b]) {
      await client.query(`BEGIN; SET LOCAL lock_timeout = '9s'; SELECT pg_advisory_xact_lock(1);
        CREATE TEMP TABLE cart (n int) ON COMMIT DROP; COMMIT`);
      expect(await valueOf(client, 'SHOW lock_timeout')).toBe('0');
    }
    await a.query('BEGIN; SELECT sum(n) FROM stock');
    await b.execute('UPDATE stock SET n = n + $1 WHERE id = 2', ['1']);
    await b.query('SELECT sum(n) FROM stock');
    const write = a.query('UPDATE stock SET n = 5 WHERE id = 1; COMMIT');
    await expect(write).rejects.toMatchObject({ code: '40001' });
  });

  it('keep the state of a session in session pooling, and reset it for the next client', async () => {
    const first = await pooled('shop_session');
    const state = `SELECT concat_ws(' ', pg_backend_pid(), current_setting('lock_timeout'),
      to_regclass('cart'), (SELECT string_agg(name, '') FROM pg_prepared_statements),
      (SELECT string_agg(c, '') FROM pg_listening_channels() c))`;
    await first.query(`SET lock_timeout = '7s'; CREATE TEMP TABLE cart (n int);
      PREPARE one AS SELECT 1; LISTEN orders; SELECT pg_advisory_lock(2)`);
    const pid = await valueOf(first, 'SELECT pg_backend_pid()');
    expect(await valueOf(first, state)).toBe(`${pid} 7s cart one orders`);
    expect(await valueOf(admin, 'SELECT pg_try_advisory_xact_lock(2)')).toBe('f');
    first.close();
    await admin.query('SELECT pg_advisory_xact_lock(2)');
    await eventually('the same server connection', async () => {
      const next = await pooled('shop_session');
      const found = await valueOf(next, state);
      next.close();
      return found === `${pid} 0`;
    });
  });

  it('pass a replication connection through the balancer, but not through the pooler', async () => {
    await admin.query('ALTER ROLE shop REPLICATION');
    const settings = { replication: 'database' };
    expect((await (await balanced({ settings })).query('IDENTIFY_SYSTEM'))[0]?.rows).toHaveLength(
      1,
    );
    await expect(pooled('shop_session', { settings })).rejects.toThrow(/startup parameter/);
  });

  it('deliver a cancel request that arrives at another node, if it has the right secret', async () => {
    const client = await transactionOn(2, balanced);
    const { error } = await startSleeping(client);
    const { sqlPort } = cluster.node(3);
    for (const processId of [0, -1, 127, 2 ** 31 - 1]) await sendCancel(sqlPort, processId, 1);
    await sendCancel(sqlPort, client.processId, client.secretKey ^ 1);
    expect(await sleeperCount()).toBe(1);
    await sendCancel(sqlPort, client.processId, client.secretKey);
    expect(await error).toMatchObject({ code: '57014' });
  });

  it.each(['shop', 'shop_session'])(
    'deliver a cancel request through the pool %s',
    async (name) => {
      const client = await pooled(name);
      const { error } = await startSleeping(client);
      await sendCancel(poolerPort, client.processId, client.secretKey);
      expect(await error).toMatchObject({ code: '57014' });
    },
  );

  it('close the sessions of a node that is cut off, and use it again afterward', async () => {
    const direct = await transactionOn(3, balanced);
    const viaPool = await transactionOn(3, () => pooled('shop'));
    const lost = viaPool.query(SLEEP).catch((error: unknown) => error);
    for (const other of [1, 2]) {
      cluster.relays.cut(3, other);
      cluster.relays.cut(other, 3);
    }
    await eventually('the end of the session', () => !direct.isOpen);
    expect(await lost).toMatchObject({ code: '08P01' });
    expect(await cluster.status(3)).toMatchObject({ hasStarted: true, isReady: false });
    for (let i = 0; i < 3; i++) expect(await nodeOf(await balanced())).not.toBe(3);
    await (await pooled('shop')).query('UPDATE stock SET n = n + 1');
    cluster.relays.heal();
    await transactionOn(3, balanced);
  });

  it('let the transaction of a draining node commit', async () => {
    const client = await transactionOn(2, balanced);
    const before = proxies.output.length;
    const stopped = cluster.kill(2, 'SIGTERM');
    const verdict = await eventually(
      "HAProxy's verdict",
      () => /node2 is (stopping|DOWN)/.exec(proxies.output.slice(before))?.[1] ?? false,
    );
    expect(verdict).toBe('stopping');
    expect(await nodeOf(await balanced())).not.toBe(2);
    await client.query('UPDATE stock SET n = 0; COMMIT');
    for (const each of open.splice(0)) each.close();
    await stopped;
  });
});
