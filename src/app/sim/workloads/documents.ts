/**
 * The documents workload: rows whose texts are stored outside them. Clients replace, keep, move and delete those values.
 * Each text begins with its row's `edition`, so every read can tell whether it got the value of the version that it saw.
 */
import type { SimClient } from '../client.ts';
import type { Workload, WorkloadContext } from '../workload.ts';

const DOCUMENTS = 12;
const COLUMNS = 'id, edition, body, notes';

const bodyOf = (edition: number): string => `${edition}:`.repeat(20 + (edition % 30));
/** The notes change only when a row is inserted. */
const NOTES = 'n'.repeat(90);

export function documents(): Workload {
  let editions = 0;
  let edits = 0;
  const rowOf = (id: number): string => `(${id}, ${++editions}, '${bodyOf(editions)}', '${NOTES}')`;

  function changeOf({ random }: WorkloadContext): string {
    const [id, other] = [random.int(0, DOCUMENTS), random.int(0, DOCUMENTS)];
    const where = random.next() < 0.6 ? `id = ${id}` : `id BETWEEN ${id} AND ${id + 5}`;
    const changes = [
      () => `UPDATE documents SET views = views + 1 WHERE ${where}`,
      () => `UPDATE documents SET views = length(body) WHERE ${where} RETURNING ${COLUMNS}`,
      () =>
        `UPDATE documents SET edition = ${++editions}, body = '${bodyOf(editions)}' WHERE ${where}`,
      () =>
        `UPDATE documents SET id = ${other} WHERE id = ${id} AND NOT EXISTS (SELECT FROM documents WHERE id = ${other})`,
      () => `DELETE FROM documents WHERE id = ${id} RETURNING ${COLUMNS}`,
      () => `INSERT INTO documents VALUES ${rowOf(id)} ON CONFLICT (id) DO UPDATE SET views = 0`,
      () =>
        `INSERT INTO documents VALUES ${rowOf(id)}, ${rowOf(id + 1)}
         ON CONFLICT (id) DO UPDATE SET edition = excluded.edition, body = excluded.body`,
      () => `SELECT ${COLUMNS} FROM documents WHERE ${where} ORDER BY views LIMIT 3`,
      () => `SELECT ${COLUMNS} FROM documents WHERE ${where} FOR UPDATE SKIP LOCKED`,
      () => `SELECT ${COLUMNS} FROM documents WHERE ${where}`,
    ];
    return changes[random.int(0, changes.length - 1)]?.() ?? '';
  }

  return {
    name: 'documents',
    clients: 4,
    isBulk: true,
    sizes: { rowBytesMax: 40, patchedBytesMin: 1 },

    async setUp(client) {
      // Its indexes come first in key order, so a staged part can begin in one of them and go on to the documents.
      await client.query(
        'CREATE TABLE edits (id int PRIMARY KEY, a int UNIQUE, b int UNIQUE, c int UNIQUE, d int UNIQUE)',
      );
      await client.query(
        'CREATE TABLE documents (id int PRIMARY KEY, edition int, body text, notes text, views int DEFAULT 0)',
      );
      await client.query(`ALTER TABLE documents SPLIT AT VALUES (${DOCUMENTS / 2})`);
      const rows = Array.from({ length: DOCUMENTS }, (_, id) => rowOf(id));
      await client.query(`INSERT INTO documents VALUES ${rows.join(', ')}`);
    },

    splits: (random) => [`ALTER TABLE documents SPLIT AT VALUES (${random.int(0, DOCUMENTS)})`],

    async step(client, context) {
      if (context.random.next() < 0.5) {
        const outcome = await client.single(changeOf(context));
        if (outcome.kind === 'ok') verify(outcome.value.rows, context);
        return;
      }
      await client.transaction(async () => {
        verify(await client.query(changeOf(context)), context);
        if (context.random.next() < 0.5)
          await client.query(
            `INSERT INTO edits SELECT n, n, n, n, n FROM (VALUES (${++edits})) v (n)`,
          );
        await client.query('SAVEPOINT s');
        verify(await client.query(changeOf(context)), context);
        if (context.random.next() < 0.2) await client.query('ROLLBACK TO s');
        verify(await client.query(changeOf(context)), context);
      });
    },

    async check(client, context) {
      verify(await client.query(`SELECT ${COLUMNS} FROM documents`), context);
    },
  };
}

function verify(rows: Awaited<ReturnType<SimClient['query']>>, { fail }: WorkloadContext): void {
  for (const [id, edition, body, notes] of rows) {
    if (body !== bodyOf(Number(edition)) || notes !== NOTES)
      fail(`documents: edition ${edition} of row ${id} has the texts "${body}" and "${notes}"`);
  }
}
