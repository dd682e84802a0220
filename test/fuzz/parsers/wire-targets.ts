/** Fuzzers for the messages of the wire protocol, and for COPY data in its three formats. */
import { serialize } from 'pg-protocol';
import type { RawMessage } from '../../e2e/raw-client.ts';
import { RawClient, fieldsOf } from '../../e2e/raw-client.ts';
import { mutateBytes, mutateText, pick } from './mutate.ts';
import type { Target } from './target.ts';
import { withServer } from './target.ts';

const INPUTS_PER_ROUND = 100;

export const TABLE = `
  CREATE TYPE pair AS (a int, b text);
  CREATE TABLE t (i int, s text, f float8[], n numeric, j jsonb, ts timestamptz, iv interval,
                  r int4range, p pair, b bytea, v tsvector, ip inet, bits varbit);
  INSERT INTO t VALUES (1, E'a,"b"\\n', '{{1,2},{3,NULL}}', 12.50, '{"a": [1]}', '2024-01-31 10:00+01',
                        '1 day 02:00', '[1,5)', '(1,x)', '\\x00ff', 'a:1 b:2A', '10.0.0.0/8', '101'),
                       (NULL, '', '{}', 'NaN', 'null', 'infinity', '-1 mon', 'empty', NULL, '', '', '::1', '')`;

const STARTUP = serialize.startup({
  user: 'quorate',
  database: 'quorate',
  options: '-c work_mem=1MB',
});
const PARSE = serialize.parse({ name: 's', text: 'SELECT $1::int4, $2::text', types: [23, 25] });
const BIND = serialize.bind({
  statement: 's',
  values: [Buffer.from([0, 0, 0, 7]), 'x'],
  binary: true,
});
const MESSAGES = [
  serialize.query('SELECT 1; TABLE t'),
  serialize.query('BEGIN'),
  serialize.query('COPY t (i) FROM STDIN'),
  serialize.query('COPY t TO STDOUT'),
  PARSE,
  BIND,
  Buffer.concat([PARSE, BIND, serialize.execute({ rows: 1 })]),
  serialize.parse({ text: 'INSERT INTO t (i) VALUES ($1) RETURNING *' }),
  serialize.bind({ values: ['1'] }),
  serialize.describe({ type: 'S', name: 's' }),
  serialize.describe({ type: 'P' }),
  serialize.execute(),
  serialize.close({ type: 'S', name: 's' }),
  serialize.copyData(Buffer.from('1\n')),
  serialize.copyDone(),
  serialize.copyFail('no'),
  serialize.flush(),
  serialize.sync(),
];

export function checkAnswers(answers: readonly RawMessage[]): void {
  for (const { type, body } of answers) {
    const { C: code = '', M: message } = type === 'E' ? fieldsOf(body) : { C: '00000', M: '' };
    if (code.length !== 5 || code.startsWith('XX')) throw new Error(`${code}: ${message}`);
  }
}

/**
 * Sends protocol messages in random order, one of them damaged. The server must reply or close the connection, and keep
 * serving other clients.
 */
export const wire: Target = (random, attempt) =>
  withServer(async ({ owner: witness, server: { port } }) => {
    await witness.query(TABLE);
    for (let i = 0; i < INPUTS_PER_ROUND; i++) {
      const messages = Array.from({ length: random.int(1, 8) }, () => pick(random, MESSAGES));
      const all = [STARTUP, ...messages, serialize.sync()];
      const damaged = random.int(0, all.length - 1);
      const bytes = Buffer.concat(
        all.map((each, at) => (at === damaged ? mutateBytes(random, each) : each)),
      );
      await attempt(bytes.toString('hex'), async () => {
        const client = await RawClient.open({ host: '127.0.0.1', sqlPort: port });
        client.send(bytes);
        client.endSending();
        checkAnswers(await client.closed().finally(() => client.destroy()));
        await witness.query('SELECT 1');
      });
    }
  });

const COPY_OPTIONS = [
  'FORMAT text',
  "FORMAT text, DELIMITER '|', NULL 'x', ENCODING 'LATIN1'",
  'FORMAT csv',
  "FORMAT csv, HEADER, QUOTE '''', ESCAPE '\\'",
  'FORMAT binary',
  'FORMAT binary',
];

/** Feeds damaged COPY TO output back into COPY FROM. Rows that are accepted must be readable. */
export const copy: Target = (random, attempt) =>
  withServer(async ({ owner, server: { port } }) => {
    await owner.query(TABLE);
    const client = await RawClient.connect({ host: '127.0.0.1', sqlPort: port });
    const options = pick(random, COPY_OPTIONS);
    client.send(serialize.query(`COPY t TO STDOUT (${options})`));
    const rows = (await client.until('Z')).filter(({ type }) => type === 'd');
    const sample = Buffer.concat(rows.map(({ body }) => body));
    if (sample.length === 0)
      throw new Error(`COPY (${options}) returned no data to use as a sample`);
    for (let i = 0; i < INPUTS_PER_ROUND; i++) {
      const asText = !options.includes('binary') && random.next() < 0.7;
      const bytes = asText
        ? Buffer.from(mutateText(random, sample.toString(), [sample.toString()]))
        : mutateBytes(random, sample);
      const cut = random.int(0, bytes.length);
      await attempt(`${options} ${bytes.toString('hex')}`, async () => {
        client.send(
          serialize.query(
            `BEGIN; COPY t FROM STDIN (${options}); TABLE t; COPY t TO STDOUT (FORMAT binary)`,
          ),
          serialize.copyData(bytes.subarray(0, cut)),
          serialize.copyData(bytes.subarray(cut)),
          serialize.copyDone(),
          serialize.query('ROLLBACK'),
        );
        checkAnswers([...(await client.until('Z')), ...(await client.until('Z'))]);
        if (client.isClosed) throw new Error('the server closed the connection');
      });
    }
    client.destroy();
  });
