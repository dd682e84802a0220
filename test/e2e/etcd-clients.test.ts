/** Runs etcd's real clients against one cluster of three nodes: etcdctl, the npm package `etcd3`, and Patroni. */
import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import type { IOptions } from 'etcd3';
import { Etcd3, EtcdAuthenticationFailedError, EtcdLockFailedError } from 'etcd3';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { EtcdClient } from '../../bench/peers/etcd-client.ts';
import { findProgram, temporaryDirectory } from '../../bench/peers/programs.ts';
import {
  issueAuthority,
  issueForClient,
  issueForNode,
} from '../../src/app/host/certificates/issue-certificate.ts';
import { Command } from '../support/command.ts';
import { freePorts } from '../support/free-ports.ts';
import { Patroni } from '../support/patroni.ts';
import { ProcessCluster, until } from '../support/process-cluster.ts';

const DATABASE = 'store';
const PASSWORD = 'app-password';
const files = temporaryDirectory('quorate-etcd-');
const at = (name: string): string => path.join(files.dir, name);
let cluster: ProcessCluster;
let hosts: string[];

/** Returns whether the tests that need `program` should run. In CI they always run. */
function wants(program: string): boolean {
  if (findProgram(program) !== undefined || process.env.CI === 'true') return true;
  process.stderr.write(`skipped: tests that need ${program}, which is not on the PATH\n`);
  return false;
}

/** `method` applies to the default user of the etcd port. */
function writeRules(method: string): void {
  const rules = [
    `hostssl ${DATABASE} machine all cert`,
    `host ${DATABASE} app all scram-sha-256`,
    `host ${DATABASE} postgres all ${method}`,
    'host all admin all trust',
    'host postgres postgres all trust',
  ];
  fs.writeFileSync(at('hba.conf'), rules.join('\n'));
}

async function sql(text: string, node = 1, database = DATABASE): Promise<void> {
  const client = await cluster.connect(node, undefined, database);
  await client.query(text).finally(() => client.destroy());
}

beforeAll(async () => {
  const life = { nowMs: Date.now(), days: 90 };
  const authority = await issueAuthority(life);
  const pairs = {
    node: await issueForNode(authority, ['127.0.0.1'], life),
    machine: await issueForClient(authority, 'machine', life),
  };
  fs.writeFileSync(at('ca.crt'), authority.certificate);
  for (const [name, { certificate, key }] of Object.entries(pairs)) {
    fs.writeFileSync(at(`${name}.crt`), certificate);
    fs.writeFileSync(at(`${name}.key`), key, { mode: 0o600 });
  }
  writeRules('trust');
  const ports = await freePorts(3);
  hosts = ports.map((port) => `127.0.0.1:${port}`);
  cluster = await ProcessCluster.start({
    flags: ['--certs', files.dir, '--hba', at('hba.conf'), '--etcd-database', DATABASE],
    prepare: ({ id }) =>
      Promise.resolve({ prefix: [], flags: ['--etcd-port', String(ports[id - 1])] }),
  });
  cluster.login = { user: 'postgres' };
  await sql('CREATE ROLE admin LOGIN SUPERUSER', 1, 'postgres');
  cluster.login = { user: 'admin' };
  await sql(`CREATE DATABASE ${DATABASE}`, 1, 'postgres');
  // The first call installs the extension.
  await connect().get('a');
  await sql(`CREATE ROLE app LOGIN PASSWORD '${PASSWORD}'; CREATE ROLE machine LOGIN;
    GRANT USAGE ON SCHEMA coord TO app, machine; GRANT ALL ON coord.kv TO app, machine`);
});

afterAll(async () => {
  const logs = cluster.nodes.map(({ dir }) => fs.readFileSync(path.join(dir, 'log'), 'utf8'));
  await cluster.stop();
  files.remove();
  expect(logs.join('').match(new RegExp(`.*(internal error|${PASSWORD}).*`))?.[0]).toBeUndefined();
});

const clients: Etcd3[] = [];
afterEach(() => {
  for (const client of clients.splice(0)) client.close();
});

function connect(options: Partial<IOptions> = {}): Etcd3 {
  const client = new Etcd3({ hosts, ...options });
  clients.push(client);
  return client;
}

class Etcdctl {
  output = '';
  readonly child: ChildProcessWithoutNullStreams;
  readonly exit: Promise<unknown>;

  /** Without `--endpoints` in `line`, it connects to the first node. */
  constructor(line: string, input = '') {
    const endpoints = line.includes('--endpoints') ? [] : ['--endpoints', hosts[0]!];
    const args = [...endpoints, '--dial-timeout=30s', '--command-timeout=30s', ...line.split(' ')];
    this.child = spawn('etcdctl', args, { env: { PATH: process.env.PATH } });
    this.child.stdin.on('error', () => undefined).end(input);
    for (const stream of [this.child.stdout, this.child.stderr])
      stream.on('data', (text) => (this.output += String(text)));
    this.exit = once(this.child, 'close');
    onTestFinished(() => void this.child.kill('SIGKILL'));
  }

  async prints(text: string): Promise<void> {
    await until(
      `etcdctl to print ${text}`,
      () => this.output.includes(text),
      () => this.output,
    );
  }
}

async function etcdctl(line: string, input?: string): Promise<string> {
  const command = new Etcdctl(line, input);
  await command.exit;
  return command.output.trim();
}

const revisionOf = async (line: string): Promise<number> =>
  JSON.parse(await etcdctl(`${line} -w json`)).header.revision;

it("the benchmark's client sends more than a flow control window at once, and reports errors", async () => {
  const client = await EtcdClient.connect(`http://${hosts[0]}`);
  onTestFinished(() => client.close());
  const values = Array.from({ length: 200 }, (_, i) => String(i).padEnd(10_000, 'x'));
  await Promise.all(values.map((value, i) => client.put(`bench/${i}`, value)));
  expect(await Promise.all(values.map((_, i) => client.get(`bench/${i}`)))).toEqual(values);
  await expect(client.revokeLease(5n)).rejects.toThrow('requested lease not found (5)');
});

describe.runIf(wants('etcdctl'))('etcdctl', () => {
  it('puts, gets, deletes and runs transactions', async () => {
    expect([await etcdctl('put kv/a 1'), await etcdctl('put kv/b 2')]).toEqual(['OK', 'OK']);
    expect(await etcdctl(`--endpoints ${hosts[1]} get --prefix kv/ --order DESCEND`)).toBe(
      'kv/b\n2\nkv/a\n1',
    );
    const txn = 'value("kv/a") = "1"\n\nput kv/a 3\n\nget kv/a\n\n';
    expect([await etcdctl('txn', txn), await etcdctl('txn', txn)]).toEqual([
      'SUCCESS\n\nOK',
      'FAILURE\n\nkv/a\n3',
    ]);
    expect(await etcdctl('del --prefix kv/')).toBe('2');
  });

  it('watches from a revision, and compacts', async () => {
    const first = await revisionOf('put watched 1');
    const watch = new Etcdctl(`--endpoints ${hosts[2]} watch watched --rev ${first}`);
    const last = await revisionOf('del watched');
    await watch.prints('PUT\nwatched\n1\nDELETE\nwatched\n');
    expect(await etcdctl(`compaction ${last}`)).toBe(`compacted revision ${last}`);
    expect(await etcdctl(`get watched --rev ${first}`)).toContain(
      'required revision has been compacted',
    );
  });

  it('grants, renews and revokes a lease', async () => {
    const [, id] = (await etcdctl('lease grant 600')).split(' ');
    await etcdctl(`put leased 1 --lease ${id}`);
    expect(await etcdctl(`lease keep-alive --once ${id}`)).toBe(
      `lease ${id} keepalived with TTL(600)`,
    );
    expect(await etcdctl(`lease timetolive --keys ${id}`)).toContain('attached keys([leased])');
    expect(await etcdctl('lease list')).toContain(id);
    await etcdctl(`lease revoke ${id}`);
    expect(await etcdctl('get leased')).toBe('');
  });

  it.each(['lock mutex', 'elect office name'])('hands over in "%s"', async (line) => {
    const prefix = `${line.split(' ')[1]}/`;
    const holder = new Etcdctl(line);
    await holder.prints(prefix);
    const waiter = new Etcdctl(`--endpoints ${hosts[1]} ${line}`);
    const client = connect();
    await until(
      'the waiter to queue',
      async () => (await client.getAll().prefix(prefix).count()) === 2,
    );
    expect(waiter.output).toBe('');
    holder.child.kill('SIGINT');
    await waiter.prints(prefix);
  });

  it('lists the members, and reaches each at its URL', async () => {
    const members = (await etcdctl('member list')).split('\n').map((line) => line.split(', ')[4]);
    expect(members).toEqual(hosts.map((host) => `http://${host}`));
    expect((await etcdctl('endpoint health --cluster')).match(/is healthy/g)).toHaveLength(3);
    expect(await etcdctl('endpoint status')).toContain(`${hosts[0]}, 1, 3.5.13, `);
    const status = new Command(['status', '--data', cluster.first.dir]);
    await status.exit;
    expect(status.output).toContain(`etcd ${hosts[0]}`);
  });

  it('logs in with a password or a certificate, over TLS', async () => {
    const tls = `--endpoints https://${hosts[0]} --cacert ${at('ca.crt')}`;
    expect(await etcdctl(`${tls} --user app:${PASSWORD} put secret 1`)).toBe('OK');
    expect(await etcdctl(`${tls} --user app:wrong get secret`)).toContain('authentication failed');
    await sql('REVOKE INSERT, UPDATE ON coord.kv FROM machine');
    const machine = `${tls} --cert ${at('machine.crt')} --key ${at('machine.key')}`;
    expect(await etcdctl(`${machine} get secret`)).toBe('secret\n1');
    expect(await etcdctl(`${machine} put secret 2`)).toContain('permission denied');
    expect(await etcdctl(`${tls} member list`)).toContain(`https://${hosts[2]}`);
  });

  it('explains an unsupported call', async () => {
    expect(await etcdctl('user list')).toContain('CREATE ROLE');
  });

  it('moves a watch to another node when its node shuts down', async () => {
    const first = await revisionOf('put moving 1');
    await cluster.kill(3, 'SIGTERM');
    const watch = new Etcdctl(`--endpoints ${hosts[1]},${hosts[2]} watch moving --rev ${first}`);
    await watch.prints('1\n');
    cluster.startNode(3);
    await cluster.whenReady();
    await cluster.kill(2, 'SIGTERM');
    await etcdctl('put moving 2');
    await watch.prints('PUT\nmoving\n1\nPUT\nmoving\n2\n');
    cluster.startNode(2);
    await cluster.whenReady();
  });
});

describe('the etcd3 package', () => {
  it('holds a lock against other clients', async () => {
    const lock = await connect().lock('job').acquire();
    await expect(connect().lock('job').acquire()).rejects.toThrow(EtcdLockFailedError);
    await lock.release();
    expect(
      await connect()
        .lock('job')
        .do(() => 'done'),
    ).toBe('done');
  });

  it('elects the next candidate when the leader resigns', async () => {
    const first = await connect().election('boss').campaign('first').wait();
    const election = connect().election('boss');
    const second = election.campaign('second');
    const elected = second.wait();
    expect(await election.leader()).toBe('first');
    await first.resign();
    await elected;
    expect(await election.leader()).toBe('second');
    await second.resign();
  });

  it('logs in, and logs in again when its token has become invalid', async () => {
    const client = connect({ auth: { username: 'app', password: PASSWORD } });
    await client.put('mine').value('1');
    // The verifier gets a new salt.
    await sql(`ALTER ROLE app PASSWORD '${PASSWORD}'`);
    expect(await client.get('mine')).toBe('1');
    const outsider = connect({ auth: { username: 'app', password: 'wrong' } });
    await expect(outsider.get('mine').string()).rejects.toThrow(EtcdAuthenticationFailedError);
  });

  it('resumes a watch without a gap after its node is killed', async () => {
    const writer = connect({ hosts: hosts[0]! });
    const watcher = await connect({ hosts: hosts.slice(1) })
      .watch()
      .key('resumed')
      .create();
    const values: string[] = [];
    watcher.on('put', ({ value }) => values.push(value.toString()));
    await writer.put('resumed').value('1');
    await until('the first event', () => values.length === 1);
    const victim = (await cluster.status(2))?.counters.etcdWatchersNow === 1 ? 2 : 3;
    const disconnected = once(watcher, 'disconnected');
    await cluster.kill(victim);
    // The comparison makes the write safe for the package's retries.
    await writer.if('resumed', 'Value', '==', '1').then(writer.put('resumed').value('2')).commit();
    await disconnected;
    await until('the second event', () => values.length >= 2);
    expect(values).toEqual(['1', '2']);
    await watcher.cancel();
    cluster.startNode(victim);
    await cluster.whenReady();
  });
});

it.runIf(wants('patroni'))('Patroni promotes the replica when the primary dies', async () => {
  writeRules('reject');
  for (const { id } of cluster.nodes) await sql('SELECT pg_reload_conf()', id);
  const start = async (name: string): Promise<Patroni> => {
    const patroni = await Patroni.start(name, { hosts, username: 'app', password: PASSWORD });
    onTestFinished(() => patroni.remove());
    return patroni;
  };
  const runs = (patroni: Patroni, text: string) =>
    until(
      text,
      () => patroni.tryQuery(text),
      () => patroni.log,
    );
  const store = connect({ auth: { username: 'app', password: PASSWORD } });
  const leader = () => store.get('/service/test/leader').string();

  const primary = await start('one');
  await until(
    'the first leader',
    async () => (await leader()) === 'one',
    () => primary.log,
  );
  const replica = await start('two');
  await runs(primary, 'CREATE TABLE t AS SELECT 1 AS n');
  await runs(replica, 'TABLE t');
  await primary.kill();
  await runs(replica, 'INSERT INTO t VALUES (2)');
  expect([await leader(), await replica.tryQuery('TABLE t')]).toEqual([
    'two',
    [{ n: 1 }, { n: 2 }],
  ]);
});
