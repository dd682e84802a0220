/** Tests client authentication with the `pg` driver, including the errors that rejected clients get. */
import { serialize } from 'pg-protocol';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { parseIp } from '../../../../base/ip-address.ts';
import { installExtension } from '../../../../src/app/etcd/services/install-extension.ts';
import { RawClient, fieldsOf } from '../../../e2e/raw-client.ts';
import type { LocalServer } from '../../../support/local-server.ts';
import { OS_USER, startLocalServer } from '../../../support/local-server.ts';

const RULES = `
host all postgres       127.0.0.0/8 trust
host all mallory        127.0.0.0/8 reject
host all all            127.0.0.0/8 scram-sha-256
`;

interface Login {
  readonly user: string;
  readonly password?: string | (() => Promise<string>);
  readonly database?: string;
}

async function whoIs({ port }: LocalServer, { database = 'db', ...login }: Login): Promise<string> {
  const client = new pg.Client({ host: '127.0.0.1', port, database, ...login });
  try {
    await client.connect();
    const { rows } = await client.query<{ name: string }>('SELECT current_user AS name');
    return rows[0]?.name ?? '';
  } catch (error) {
    const { code, message, hint } = error as pg.DatabaseError;
    return [code, message, hint].filter((part) => part !== undefined).join(' | ');
  } finally {
    await client.end();
  }
}

it('negotiates the version of the protocol before it asks for a password', async () => {
  const server = await startLocalServer({ rules: RULES });
  const client = await RawClient.open({ host: '127.0.0.1', sqlPort: server.port });
  onTestFinished(() => server.close());
  onTestFinished(() => client.destroy());
  const startup = serialize.startup({ user: 'ann' });
  startup.writeUInt16BE(2, 6);
  client.send(startup);
  expect((await client.until('R')).map(({ type }) => type)).toEqual(['v', 'R']);
});

describe('with authentication rules', () => {
  let server: LocalServer;

  beforeAll(async () => {
    server = await startLocalServer({ rules: RULES });
    const client = new pg.Client({ host: '127.0.0.1', port: server.port, user: 'postgres' });
    await client.connect();
    for (const role of [
      `ann PASSWORD 'gehe\u00a0im'`,
      'bob',
      `old PASSWORD 'x' VALID UNTIL '2020-01-01'`,
      `kept PASSWORD 'md5${'a'.repeat(32)}'`,
    ]) {
      await client.query(`CREATE ROLE ${role.replace(/^(\w+)/, '$1 LOGIN')}`);
    }
    await client.query("CREATE ROLE staff PASSWORD 'x'");
    await client.end();
  });

  afterAll(() => server.close());

  it('a role logs in with its password', async () => {
    expect(await whoIs(server, { user: 'ann', password: 'gehe\u00a0im' })).toBe('ann');
    expect(await whoIs(server, { user: 'postgres' })).toBe('postgres');
  });

  it('SYSTEM_USER shows the method and the identity', async () => {
    const client = new pg.Client({
      host: '127.0.0.1',
      port: server.port,
      database: 'db',
      user: 'ann',
      password: 'gehe\u00a0im',
    });
    await client.connect();
    const { rows } = await client.query('SELECT system_user');
    await client.end();
    expect(rows).toEqual([{ system_user: 'scram-sha-256:ann' }]);
  });

  it.each([
    ['ann', 'the password is wrong'],
    ['nobody', 'the role does not exist'],
    ['bob', 'the role has no password'],
    ['old', 'the password has expired'],
    ['kept', 'the password is stored as an MD5 hash and must be set again'],
  ])('%s gets the generic authentication error, and the log says: %s', async (user, reason) => {
    const answer = await whoIs(server, { user, password: 'x' });
    expect(answer).toBe(`28P01 | password authentication failed for user "${user}"`);
    expect(server.warnings.at(-1)).toMatchObject({ address: '127.0.0.1', user, reason });
  });

  it('rejects a client that matches a reject rule, and a role without LOGIN', async () => {
    expect(await whoIs(server, { user: 'mallory', password: 'x' })).toBe(
      '28000 | pg_hba.conf rejects connection for host "127.0.0.1", user "mallory", database "db", ' +
        'no encryption',
    );
    expect(await whoIs(server, { user: 'staff', password: 'x' })).toBe(
      '28000 | role "staff" is not permitted to log in',
    );
  });

  it('does not accept the password of a dropped role for a new role of the same name', async () => {
    const admin = new pg.Client({ host: '127.0.0.1', port: server.port, user: 'postgres' });
    await admin.connect();
    await admin.query("CREATE ROLE eve LOGIN PASSWORD 'old'");
    const password = async (): Promise<string> => {
      await admin.query("DROP ROLE eve; CREATE ROLE eve LOGIN SUPERUSER PASSWORD 'new'");
      return 'old';
    };
    expect(await whoIs(server, { user: 'eve', password })).toBe(
      '28000 | role "eve" was dropped or renamed during authentication',
    );
    await admin.end();
  });

  /** Starts a SCRAM exchange as `user`, and returns the server's first message. */
  async function challenge(user: string): Promise<string> {
    const client = await RawClient.open({ host: '127.0.0.1', sqlPort: server.port });
    client.send(serialize.startup({ user, database: 'db' }));
    await client.until('R');
    client.send(serialize.sendSASLInitialResponseMessage('SCRAM-SHA-256', 'n,,n=,r=abc'));
    const [answer] = await client.until('R');
    client.destroy();
    return answer?.body.toString('latin1', 4) ?? '';
  }

  it('the SCRAM exchange looks the same for nonexistent roles, with a stable salt', async () => {
    const pattern = /^r=abc[\w+/]{24},s=([\w+/=]{24}),i=4096$/;
    const salts: (string | undefined)[] = [];
    for (const user of ['ann', 'ann', 'nobody', 'nobody', 'bob']) {
      salts.push(pattern.exec(await challenge(user))?.[1]);
    }
    expect(salts).not.toContain(undefined);
    expect(salts[1]).toBe(salts[0]);
    expect(salts[3]).toBe(salts[2]);
    expect(new Set(salts).size).toBe(3);
  });

  it.each([
    ['a query', serialize.query('SELECT 1'), 'expected SASL response, got message type 81'],
    [
      'another mechanism',
      serialize.sendSASLInitialResponseMessage('PLAIN', 'x'),
      'client selected an invalid SASL authentication mechanism',
    ],
    [
      'no SCRAM',
      serialize.sendSASLInitialResponseMessage('SCRAM-SHA-256', 'hello'),
      'malformed SCRAM message',
    ],
    ['a long password', Buffer.from('p\0\x10\0\0', 'latin1'), 'invalid message length'],
  ])('%s instead of a proof ends the connection', async (_what, bytes, message) => {
    const client = await RawClient.open({ host: '127.0.0.1', sqlPort: server.port });
    client.send(serialize.startup({ user: 'ann', database: 'db' }));
    await client.until('R');
    client.send(bytes);
    const [error] = await client.closed();
    expect(fieldsOf(error!.body)).toMatchObject({ S: 'FATAL', C: '08P01', M: message });
  });
});

async function serverWith(sql: string, rules?: string): Promise<LocalServer> {
  const server = await startLocalServer(rules === undefined ? {} : { rules });
  onTestFinished(() => server.close());
  const client = new pg.Client({ host: '127.0.0.1', port: server.port, user: 'postgres' });
  await client.connect();
  await client.query(sql).finally(() => client.end());
  return server;
}

const NO_LOGIN = '28000 | role "postgres" is not permitted to log in';

it('only a trust rule that names pg_recovery admits it, although no superuser can log in', async () => {
  const user = 'pg_recovery';
  const lockedWith = (rule: string): Promise<LocalServer> =>
    serverWith('ALTER ROLE postgres NOLOGIN', `${rule}\nhost all all 127.0.0.0/8 trust`);
  expect(await whoIs(await lockedWith(''), { user })).toContain('does not exist');
  const secured = await lockedWith('host all pg_recovery 127.0.0.1/32 scram-sha-256');
  expect(await whoIs(secured, { user, password: 'x' })).toContain('28P01');
  const server = await lockedWith('host all pg_recovery 127.0.0.1/32 trust');
  expect(await whoIs(server, { user: 'postgres' })).toBe(NO_LOGIN);
  const client = new pg.Client({ host: '127.0.0.1', port: server.port, user });
  await client.connect();
  await client.query('ALTER ROLE postgres LOGIN').finally(() => client.end());
  expect(await whoIs(server, { user: 'postgres' })).toBe('postgres');
});

describe('with the built-in rules', () => {
  const wrongPassword = (user: string): string =>
    `28P01 | password authentication failed for user "${user}"`;

  it('a local client needs an existing role, or one of two names of the superuser', async () => {
    const server = await serverWith(`CREATE ROLE ann LOGIN; CREATE ROLE gone LOGIN; DROP ROLE gone;
      CREATE ROLE former LOGIN; ALTER ROLE former RENAME TO later`);
    for (const user of ['ann', 'postgres', 'quorate', OS_USER])
      expect(await whoIs(server, { user })).toBe(user);
    for (const user of ['anybody', 'gone', 'former', 'Quorate', 'pg_recovery']) {
      expect(await whoIs(server, { user })).toBe(
        `28000 | role "${user}" does not exist | Connect as an existing role, or as "quorate" to create one.`,
      );
    }
  });

  it('a role with a password must give it', async () => {
    const server = await serverWith(`CREATE ROLE ann LOGIN PASSWORD 'x';
      CREATE ROLE old LOGIN PASSWORD 'x' VALID UNTIL '2020-01-01'`);
    expect(await whoIs(server, { user: 'ann', password: 'x' })).toBe('ann');
    expect(await whoIs(server, { user: 'ann', password: 'y' })).toBe(wrongPassword('ann'));
    expect(await whoIs(server, { user: 'old', password: 'x' })).toBe(wrongPassword('old'));
  });

  it("the two names need the bootstrap superuser's password once it has one", async () => {
    const server = await serverWith(`CREATE ROLE dba SUPERUSER; SET SESSION AUTHORIZATION dba;
      ALTER ROLE postgres RENAME TO boss; ALTER ROLE boss PASSWORD 'x'`);
    for (const user of ['boss', 'quorate', OS_USER]) {
      expect(await whoIs(server, { user, password: 'x' })).toBe(user);
      expect(await whoIs(server, { user, password: 'y' })).toBe(wrongPassword(user));
    }
  });

  it("the two names need the bootstrap superuser's LOGIN, and the node's own sessions do not", async () => {
    const server = await serverWith('ALTER ROLE postgres NOLOGIN');
    for (const user of ['postgres', 'quorate', OS_USER])
      expect(await whoIs(server, { user })).toBe(NO_LOGIN);
    await installExtension(server.sessions, 'postgres');
  });

  it('a role takes precedence over such a name', async () => {
    const server = await serverWith(
      `CREATE ROLE quorate; CREATE ROLE ${OS_USER} LOGIN PASSWORD 'x'`,
    );
    expect(await whoIs(server, { user: 'quorate' })).toContain('is not permitted to log in');
    expect(await whoIs(server, { user: OS_USER, password: 'y' })).toBe(wrongPassword(OS_USER));
  });

  it('remote clients need TLS', async () => {
    const server = await startLocalServer({ clientAddress: '10.1.2.3' });
    expect(await whoIs(server, { user: 'postgres' })).toBe(
      '28000 | no pg_hba.conf entry for host "10.1.2.3", user "postgres", database "db", no encryption' +
        ' | The authentication rules require TLS, but this node has no certificates.',
    );
    await server.close();
  });
});

it('a superuser can view and reload the rules', async () => {
  let reloads = 0;
  const written = [
    { line: 1, type: 'local', databases: ['all'], users: ['a', 'b'], method: 'trust' },
    { line: 2, error: 'what is wrong' },
  ];
  const server = await startLocalServer({
    clientRules: { written: () => written, reload: () => Promise.resolve(void (reloads += 1)) },
  });
  const client = new pg.Client({ host: '127.0.0.1', port: server.port, user: 'postgres' });
  await client.connect();
  const { rows } = await client.query(
    'SELECT line_number, user_name, error FROM pg_hba_file_rules',
  );
  expect(rows).toEqual([
    { line_number: 1, user_name: ['a', 'b'], error: null },
    { line_number: 2, user_name: null, error: 'what is wrong' },
  ]);
  await client.query('SELECT pg_reload_conf()');
  expect(reloads).toBe(1);
  await client.query('CREATE ROLE ann; SET ROLE ann');
  for (const text of ['SELECT pg_reload_conf()', 'SELECT * FROM pg_hba_file_rules']) {
    await expect(client.query(text)).rejects.toMatchObject({ code: '42501' });
  }
  expect(reloads).toBe(1);
  await client.end();
  await server.close();
});

it('a trust rule does not admit a nonexistent role', async () => {
  const server = await startLocalServer({ rules: 'host all all 127.0.0.1/32 trust' });
  for (const user of ['anybody', 'quorate', OS_USER])
    expect(await whoIs(server, { user })).toBe(`28000 | role "${user}" does not exist`);
  await server.close();
});

describe('connection slots', () => {
  it('are reserved for superusers when only three are left', async () => {
    const server = await startLocalServer({ connectionsMax: 4 });
    const open = async (user: string): Promise<pg.Client> => {
      const client = new pg.Client({ host: '127.0.0.1', port: server.port, user });
      await client.connect();
      return client;
    };
    const admin = await open('postgres');
    await admin.query('CREATE ROLE ann LOGIN');
    const reserved =
      '53300 | remaining connection slots are reserved for non-replication superuser connections';
    expect(await whoIs(server, { user: 'ann' })).toBe(reserved);
    const others = [await open('postgres'), await open('postgres'), await open('postgres')];
    expect(await whoIs(server, { user: 'postgres' })).toBe(
      '53300 | sorry, too many clients already',
    );
    for (const client of [admin, ...others]) await client.end();
    expect(await whoIs(server, { user: 'ann' })).toBe('ann');
    await server.close();
  });

  it('count only clients that have logged in', async () => {
    const server = await startLocalServer({ connectionsMax: 2 });
    const address = { host: '127.0.0.1', sqlPort: server.port };
    const waiting = [await RawClient.open(address), await RawClient.open(address)];
    const inside = [await RawClient.connect(address), await RawClient.connect(address)];
    // The oldest connection that had not logged in was closed to make room.
    const [gone] = await waiting[0]!.closed();
    expect(fieldsOf(gone!.body)).toMatchObject({ C: '53300' });
    const late = await RawClient.connect(address);
    expect(late.processId).toBe(0);
    for (const client of inside) client.send(serialize.query('SELECT 1'));
    for (const client of inside) expect(await client.until('Z')).toHaveLength(4);
    for (const client of [...waiting, ...inside, late]) client.destroy();
    await server.close();
  });
});

describe("a client's mistake is explained to the client and in the log:", () => {
  let server: LocalServer;

  beforeAll(async () => {
    const rules = 'host all postgres all trust\nhost all all all scram-sha-256';
    server = await startLocalServer({ rules, databases: ['postgres'] });
  });

  afterAll(() => server.close());

  const startup = serialize.startup({ user: 'ann', database: 'postgres' });
  const noTls =
    'the client requested TLS, but this node has no certificates: start the node with --certs DIR';

  it.each([
    [
      'HTTP at the SQL port',
      Buffer.from('GET / HTTP/1.1\r\n\r\n'),
      'connect HTTP clients to the port set by --http-port (7480 by default)',
      'the client sent HTTP to the SQL port: use the port set by --http-port',
    ],
    ['TLS where there is none', serialize.requestSsl(), 'N', noTls],
    [
      'TLS from the first byte',
      Buffer.from('16030100c8010000', 'hex'),
      '\x15\x03\x01\0\x02\x02(',
      noTls,
    ],
    [
      'a database that is not there',
      serialize.startup({ user: 'postgres', database: 'shop' }),
      'Mdatabase "shop" does not exist',
      'database "shop" does not exist',
    ],
    [
      'a driver without SCRAM',
      startup,
      'SCRAM-SHA-256',
      'the client disconnected when asked for a password: it has none, or does not support SCRAM-SHA-256',
    ],
    [
      'a driver of protocol 2',
      Buffer.from('0000000800020000', 'hex'),
      'unsupported frontend protocol 2.0: server supports 3.0 to 3.0',
      'unsupported frontend protocol 2.0: server supports 3.0 to 3.0',
    ],
  ])('%s', async (_what, bytes, answer, reason) => {
    const client = await RawClient.open({ host: '127.0.0.1', sqlPort: server.port });
    client.send(bytes);
    client.endSending();
    const output = [...(await client.closed()).map(({ body }) => body), await client.rest()];
    expect(Buffer.concat(output).toString('latin1')).toContain(answer);
    expect(server.warnings.at(-1)).toMatchObject({ address: '127.0.0.1', reason });
    // This mistake does not count as a failed password attempt.
    expect(server.login.wrongTries.waitMs(parseIp('127.0.0.1'))).toBe(0);
  });
});
