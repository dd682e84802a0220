/** Browses the schema in schema.sql through postgres-meta, and creates a table with it. */
import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import fs from 'node:fs';
import { PostgresMeta } from '@supabase/postgres-meta';

// postgres-meta adds a listener to its pool for every query.
EventEmitter.defaultMaxListeners = 0;
const meta = new PostgresMeta({ connectionString: process.argv[2], max: 1 });

async function answer(request) {
  const { data, error } = await request;
  assert.equal(error, null);
  return data;
}

await answer(meta.query(fs.readFileSync(new URL('schema.sql', import.meta.url), 'utf8')));
await answer(meta.query('ANALYZE author'));

const lists = {};
for (const [name, part] of Object.entries(meta).filter(([, each]) => 'list' in each)) {
  await answer(part.list({ includeSystemSchemas: true }));
  lists[name] = await answer(part.list({ includedSchemas: ['public'] }));
}
assert.equal(Object.keys(lists).length, 18);

const names = (list) => list.map(({ name }) => name).sort();
const named = (list, wanted) => list.find(({ name }) => name === wanted);
assert.deepEqual(names(lists.tables), ['author', 'book', 'sale', 'sale-note', 'sale_2025']);
assert.deepEqual(names(lists.views), ['nested_titles', 'titles', 'writers']);
assert.deepEqual(names(lists.materializedViews), ['totals']);
assert.deepEqual(names(lists.functions), ['books_of', 'counts', 'touch']);
assert.deepEqual(names(lists.triggers), ['touch']);
assert.deepEqual(names(lists.policies), ['priced']);
assert.deepEqual(named(lists.types, 'mood').enums, ['sad', 'calm', 'glad']);
assert.deepEqual(names(named(lists.tables, 'sale').primary_keys), ['book_id', 'day']);
assert.ok(named(lists.tables, 'author').live_rows_estimate > 0);

// A foreign key relates every view of its columns to every view of the referenced columns.
const related = lists.relationships
  .filter((each) => each.foreign_key_name === 'book_author_id_fkey')
  .map(
    (each) =>
      `${each.relation}.${each.columns} ${each.referenced_relation}.${each.referenced_columns}`,
  );
assert.deepEqual(related.sort(), [
  'book.author_id author.id',
  'book.author_id writers.writer',
  'nested_titles.who author.id',
  'nested_titles.who writers.writer',
  'titles.by author.id',
  'titles.by writers.writer',
]);

const { id } = await answer(meta.tables.create({ name: 'wish-list', comment: 'Books to buy' }));
const key = { table_id: id, name: 'id', type: 'int8', is_identity: true, is_primary_key: true };
await answer(meta.columns.create(key));
const table = await answer(meta.tables.update(id, { name: 'wishes', rls_enabled: true }));
assert.deepEqual(
  [table.name, table.comment, table.rls_enabled, names(table.primary_keys)],
  ['wishes', 'Books to buy', true, ['id']],
);
await answer(meta.tables.remove(id));
await meta.end();
