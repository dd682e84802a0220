/** Checks that malformed protocol messages get the same responses as from PostgreSQL 15. */
import { serialize } from 'pg-protocol';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { RawClient, fieldsOf } from '../../e2e/raw-client.ts';
import type { LocalServer } from '../../support/local-server.ts';
import { startLocalServer } from '../../support/local-server.ts';
import { functionOid } from '../../../sql/catalog/system/function-oids.ts';

describe('the protocol', () => {
  let server: LocalServer;
  let client: RawClient;

  beforeAll(async () => {
    server = await startLocalServer();
    client = await RawClient.connect({ host: '127.0.0.1', sqlPort: server.port });
  });

  afterAll(async () => {
    client.destroy();
    await server.close();
  });

  it.each([
    ['text', 'a\0b', '0x00'],
    ['binary', Buffer.from('a\0b'), '0x00'],
    ['text that is not UTF-8, binary', Buffer.from([0x61, 0xe9, 0x62]), '0xe9 0x62'],
  ])('rejects a text parameter with invalid bytes: %s', async (_form, value, shown) => {
    client.send(serialize.parse({ text: 'SELECT length($1::text)' }));
    client.send(serialize.bind({ values: [value] }), serialize.execute(), serialize.sync());
    expect(await client.error()).toMatchObject({
      S: 'ERROR',
      C: '22021',
      M: `invalid byte sequence for encoding "UTF8": ${shown}`,
    });
  });

  it.each([
    ['text', 'x', '22P02 invalid input syntax for type integer: "x"', " = '...'"],
    ['binary', Buffer.alloc(5), '22P03 incorrect binary data format in bind parameter 2', ''],
    ['binary', Buffer.alloc(3), '08P01 insufficient data left in message', ''],
  ])('reports which parameter is invalid: %s', async (_form, value, error, shown) => {
    client.send(serialize.parse({ text: 'SELECT $1::int, $2::int' }));
    client.send(serialize.bind({ values: ['1', value] }), serialize.sync());
    const { C, M, W } = await client.error();
    expect(`${C} ${M}`).toBe(error);
    expect(W).toBe(`unnamed portal parameter $2${shown}`);
  });

  /** Returns the message types up to ReadyForQuery. An error is shown as its severity, code and message. */
  const answers = async (): Promise<string[]> =>
    (await client.until('Z')).map(({ type, body }) => {
      if (type !== 'E') return type;
      const { S, C, M } = fieldsOf(body);
      return [S, C, M].join(' ');
    });

  it('describes a statement with 65,535 parameters', async () => {
    const parse = Buffer.alloc(17 + 4 * 65_535);
    parse.write('P');
    parse.writeInt32BE(parse.length - 1, 1);
    parse.write('SELECT 1', 6);
    parse.writeUInt16BE(65_535, 15);
    for (let at = 17; at < parse.length; at += 4) parse.writeInt32BE(23, at);
    client.send(parse, serialize.describe({ type: 'S' }), serialize.sync());
    const messages = await client.until('Z');
    expect(messages.map(({ type }) => type)).toEqual(['1', 't', 'T', 'Z']);
    expect(messages[1]?.body.readUInt16BE(0)).toBe(65_535);
  });

  it('looks up the names in a regclass[] parameter', async () => {
    client.send(serialize.parse({ text: 'SELECT WHERE 1259 = ANY ($1::regclass[])' }));
    client.send(serialize.bind({ values: ['{pg_class}'] }), serialize.execute(), serialize.sync());
    expect(await answers()).toEqual(['1', '2', 'D', 'C', 'Z']);
  });

  it.each([
    [
      'a bad format code',
      [['B', '\0\0\0\x01\0\x09\0\0\0\0']],
      'ERROR 22023 unsupported format code: 9',
    ],
    ['bytes left over', [['B', '\0\0\0\0\0\0\0\0x']], 'ERROR 08P01 invalid message format'],
    ['a short Execute', [['E', '\0\0']], 'ERROR 08P01 insufficient data left in message'],
    ['Describe of X', [['D', 'X\0']], 'ERROR 08P01 invalid DESCRIBE message subtype 88'],
  ])('recovers after %s', async (_what, messages, error) => {
    client.send(serialize.parse({ text: 'SELECT 1' }));
    for (const [type = '', body = ''] of messages) client.sendMessage(type, body);
    client.send(serialize.execute(), serialize.sync());
    expect(await answers()).toEqual(['1', error, 'Z']);
  });

  it('answers a FunctionCall, and keeps the unnamed statement', async () => {
    const call = (rest: string): void => {
      const body = Buffer.from(`\0\0\0\0${rest}`, 'latin1');
      body.writeUInt32BE(functionOid('lo_create(26)'));
      client.send(Buffer.from([0x46, 0, 0, 0, body.length + 4]), body);
    };
    client.send(serialize.parse({ text: 'SELECT lo_unlink(77)' }), serialize.sync());
    await answers();
    call('\0\0\0\x01\0\0\0\x0277\0\x01');
    const replies = (await client.until('Z')).map(({ type, body }) => type + body.toString('hex'));
    expect(replies).toEqual(['V000000040000004d', 'Z49']);
    call('\0\0\0\0\0\0');
    expect(await answers()).toEqual([
      'ERROR 08P01 function call message contains 0 arguments but function requires 1',
      'Z',
    ]);
    client.send(serialize.bind(), serialize.execute(), serialize.sync());
    expect(await answers()).toEqual(['2', 'D', 'C', 'Z']);
  });

  it.each([
    ['a Query without end', 'Q', 'SELECT 1', 'ERROR 08P01 invalid string in message'],
    ['a Sync with contents', 'S', 'x', 'ERROR 08P01 invalid message format'],
    [
      'a call of a missing function',
      'F',
      '\0\0\0\x01\0\0\0\0\0\0',
      'ERROR 42883 function with OID 1 does not exist',
    ],
  ])('is ready again after %s', async (_what, type, body, error) => {
    client.sendMessage(type, body);
    expect(await answers()).toEqual([error, 'Z']);
  });

  it('rolls back SET with the rest of a failed pipeline', async () => {
    const run = (text: string): Buffer[] => [
      serialize.parse({ text }),
      serialize.bind(),
      serialize.execute(),
    ];
    client.send(...run("SET work_mem = '1MB'"), ...run('SELECT 1 / 0'), serialize.sync());
    expect(await answers()).toContain('ERROR 22012 division by zero');
    client.send(serialize.query('SHOW work_mem'));
    const row = (await client.until('Z')).find(({ type }) => type === 'D');
    expect(row?.body.toString()).toContain('64MB');
  });

  it.each(['idle', 'running', 'its own'])('terminates another session: %s', async (state) => {
    const other = await RawClient.connect({ host: '127.0.0.1', sqlPort: server.port });
    const text = `SELECT pg_terminate_backend(${other.processId})`;
    if (state === 'running') other.send(serialize.query('SELECT pg_sleep(1000)'));
    (state === 'its own' ? other : client).send(serialize.query(text));
    if (state !== 'its own') expect(await answers()).toEqual(['T', 'D', 'C', 'Z']);
    const messages = await other.closed();
    const error = messages.find(({ type }) => type === 'E');
    expect(error && fieldsOf(error.body)).toMatchObject({ S: 'FATAL', C: '57P01' });
  });

  it('drops the unnamed statement on a Query, and on a failed Parse', async () => {
    const missing = 'ERROR 26000 unnamed prepared statement does not exist';
    client.send(
      serialize.parse({ text: 'SELECT 1' }),
      serialize.sync(),
      serialize.query('SELECT 2'),
    );
    client.send(serialize.bind(), serialize.sync());
    for (const expected of [
      ['1', 'Z'],
      ['T', 'D', 'C', 'Z'],
      [missing, 'Z'],
    ]) {
      expect(await answers()).toEqual(expected);
    }
    client.send(serialize.parse({ text: 'SELECT 1' }), serialize.sync());
    client.send(serialize.parse({ text: 'SELEC' }), serialize.sync());
    client.send(serialize.bind(), serialize.sync());
    await answers();
    await answers();
    expect(await answers()).toEqual([missing, 'Z']);
  });

  it('in a failed transaction, parses and binds only statements that end it', async () => {
    client.send(serialize.query('BEGIN'), serialize.query('SELECT 1 / 0'));
    await answers();
    await answers();
    client.send(serialize.parse({ text: 'SELECT 1' }), serialize.sync());
    expect((await answers())[0]).toMatch(/^ERROR 25P02/);
    client.send(serialize.parse({ text: 'ROLLBACK' }), serialize.bind(), serialize.execute());
    client.send(serialize.sync());
    expect(await answers()).toEqual(['1', '2', 'C', 'Z']);
  });

  it('reports only the rows of the last Execute in the command tag', async () => {
    client.send(serialize.query('CREATE TABLE part (a int)'));
    await answers();
    client.send(serialize.parse({ text: 'INSERT INTO part VALUES (1), (2), (3) RETURNING a' }));
    client.send(serialize.bind(), serialize.execute({ rows: 1 }), serialize.execute());
    client.send(serialize.sync());
    const tag = (await client.until('Z')).find(({ type }) => type === 'C');
    expect(tag?.body.toString()).toBe('INSERT 0 2\0');
  });

  it('sets the routine field that drivers use to detect a stale prepared statement', async () => {
    client.send(serialize.query('CREATE TABLE plan (a int)'));
    await answers();
    client.send(serialize.parse({ name: 'all', text: 'SELECT * FROM plan' }), serialize.sync());
    await answers();
    client.send(serialize.query('ALTER TABLE plan ADD b int'));
    await answers();
    client.send(serialize.bind({ statement: 'all' }), serialize.execute(), serialize.sync());
    expect(await client.error()).toMatchObject({ C: '0A000', R: 'RevalidateCachedQuery' });
    client.send(serialize.bind({ statement: 'none' }), serialize.sync());
    expect(await client.error()).toMatchObject({ C: '26000', R: 'FetchPreparedStatement' });
  });

  it('negotiates a newer minor version and unknown options', async () => {
    const other = await RawClient.open({ host: '127.0.0.1', sqlPort: server.port });
    const body = Buffer.from('\0\x03\0\x02user\0quorate\0_pq_.wish\0on\0database\0\0\0', 'latin1');
    const length = Buffer.alloc(4);
    length.writeInt32BE(body.length + 4);
    other.send(length, body);
    const [first] = await other.until('Z');
    expect([first?.type, first?.body.toString('latin1')]).toEqual([
      'v',
      '\0\x03\0\0\0\0\0\x01_pq_.wish\0',
    ]);
    other.destroy();
  });

  it('terminates a session after idle_session_timeout', async () => {
    const other = await RawClient.connect({ host: '127.0.0.1', sqlPort: server.port });
    other.send(serialize.query("SET idle_session_timeout = '20ms'"));
    const last = (await other.closed()).at(-1);
    expect(fieldsOf(last?.body ?? Buffer.alloc(0))).toMatchObject({ S: 'FATAL', C: '57P05' });
  });

  it('answers a client that has half-closed its connection', async () => {
    const other = await RawClient.connect({ host: '127.0.0.1', sqlPort: server.port });
    other.send(serialize.query("SELECT pg_sleep(0.05), 'late'"));
    other.endSending();
    const messages = await other.closed();
    expect(messages.map(({ type }) => type)).toEqual(['T', 'D', 'C', 'Z']);
  });

  describe.each([
    ['LATIN1', 'é', 0xe9, '€'],
    ['WIN1252', '€', 0x80, 'Ω'],
    ['KOI8R', 'Ж', 0xf6, 'é'],
  ])('in %s', (encoding, character, byte, foreign) => {
    const query = async (text: string): Promise<string> => {
      const bytes = Buffer.from(`${text}\0`.replaceAll(character, '\xff'), 'latin1');
      client.sendMessage('Q', bytes.map((c) => (c === 0xff ? byte : c)) as Buffer);
      const messages = await client.until('Z');
      return messages.map(({ type, body }) => `${type} ${body.toString('latin1')}`).join('\n');
    };
    const char = String.fromCharCode(byte);

    beforeAll(async () => {
      expect(await query(`SET client_encoding = '${encoding}'`)).toContain(
        `S client_encoding\0${encoding}\0`,
      );
    });

    it('converts in both directions', async () => {
      const text = `SELECT '${character}' AS "${character}", length('${character}')`;
      const answer = await query(text);
      expect(answer).toContain(`T \0\x02${char}\0`);
      expect(answer).toContain(`D \0\x02\0\0\0\x01${char}\0\0\0\x011`);
      expect(await query(`SELECT "${character}"`)).toContain(`column "${char}" does not exist`);
      expect(await query(`COPY (SELECT '${character}') TO STDOUT`)).toContain(`d ${char}\n`);
      const length = `SELECT octet_length('${character}')`;
      expect(await query(length)).toContain(`\x01${Buffer.byteLength(character)}`);
    });

    it('rejects characters that the encoding cannot represent', async () => {
      const answer = await query(`SELECT chr(${foreign.codePointAt(0) ?? 0})`);
      expect(answer).toContain('C22P05');
      expect(answer).toContain(`has no equivalent in encoding "${encoding}"`);
    });
  });
});
