/**
 * The transactions of a content management system that keeps its relations in ordered link tables. An article has a
 * draft and a published copy. Each links to shared sections and topics, at the end of their lists, and to its own parts.
 */

/** Runs a statement and returns its rows. */
export type Query = (text: string) => Promise<readonly (readonly string[])[]>;

const RELATIONS = ['section', 'topic'] as const;
type Relation = (typeof RELATIONS)[number];
type Targets = Readonly<Record<Relation, readonly number[]>>;

export const EDITORS_SCHEMA = [
  'CREATE TABLE article (id serial PRIMARY KEY, document int, title text, is_live bool)',
  'CREATE INDEX ON article (document)',
  'CREATE TABLE part (id serial PRIMARY KEY, words text)',
  `CREATE TABLE part_link (id serial PRIMARY KEY, article int REFERENCES article ON DELETE CASCADE, part int,
    field text)`,
  'CREATE INDEX ON part_link (field); CREATE INDEX ON part_link (article)',
  ...RELATIONS.map(
    (
      name,
    ) => `CREATE TABLE ${name} (id int PRIMARY KEY); INSERT INTO ${name} SELECT generate_series(0, 4);
      CREATE TABLE ${name}_link (id serial PRIMARY KEY, article int REFERENCES article ON DELETE CASCADE,
        target int REFERENCES ${name}, place float8, UNIQUE (article, target));
      CREATE INDEX ON ${name}_link (article); CREATE INDEX ON ${name}_link (target)`,
  ),
];

/** Chooses one of three sections and two of five topics. */
export function targetsOf(n: number): Targets {
  return { section: [n % 3], topic: [n % 5, (n + 2) % 5] };
}

export async function createArticle(
  query: Query,
  document: number,
  targets: Targets,
): Promise<void> {
  const draft = await insertCopy(query, `${document}, 'new', false`, targets);
  await publish(query, { document, draft, title: 'new' }, targets);
}

/** Without `targets`, the request leaves the relations of the draft alone. */
export async function editArticle(
  query: Query,
  document: number,
  targets?: Targets,
): Promise<void> {
  const [draft = 0] = await numbers(
    query,
    `SELECT * FROM article WHERE document = ${document} AND NOT is_live`,
  );
  await query(`UPDATE article SET title = 'edited' WHERE id = ${draft}`);
  if (targets) for (const name of RELATIONS) await relink(query, name, draft, targets[name]);
  await publish(query, { document, draft, title: 'edited' }, targets ?? targetsOf(document));
}

async function publish(
  query: Query,
  { document, draft, title }: { document: number; draft: number; title: string },
  targets: Targets,
): Promise<void> {
  const [old] = await numbers(
    query,
    `SELECT id FROM article WHERE document = ${document} AND is_live`,
  );
  for (const name of RELATIONS)
    await query(
      `SELECT t.id FROM ${name} t JOIN ${name}_link l ON t.id = l.target WHERE l.article = ${draft}`,
    );
  await partsOf(query, draft);
  for (const name of RELATIONS)
    await query(`SELECT * FROM ${name}_link WHERE article = ${old ?? draft}`);
  if (old !== undefined) {
    const parts = await partsOf(query, old);
    await query(`DELETE FROM article WHERE id = ${old}`);
    await query(`DELETE FROM part_link WHERE article = ${old} AND field = 'body'`);
    await query(`DELETE FROM part WHERE id IN (${parts.join()})`);
  }
  const live = await insertCopy(query, `${document}, '${title}', true`, targets);
  for (const name of RELATIONS)
    await query(`UPDATE ${name}_link SET place = ${document} WHERE article = ${live}`);
}

async function insertCopy(query: Query, values: string, targets: Targets): Promise<number> {
  await query(`SELECT count(*) FROM topic WHERE id IN (${targets.topic.join()})`);
  const [part] = await numbers(query, "INSERT INTO part (words) VALUES ('text') RETURNING id");
  const [id = 0] = await numbers(
    query,
    `INSERT INTO article VALUES (DEFAULT, ${values}) RETURNING id`,
  );
  for (const name of RELATIONS) await append(query, name, id, targets[name]);
  await query(`INSERT INTO part_link VALUES (DEFAULT, ${id}, ${part}, 'body') RETURNING id`);
  return id;
}

async function append(
  query: Query,
  name: Relation,
  id: number,
  targets: readonly number[],
): Promise<void> {
  const last = await query(
    `SELECT target, max(place) FROM ${name}_link WHERE target IN (${targets.join()}) GROUP BY 1`,
  );
  const places = new Map(last.map(([target, place]) => [Number(target), Number(place)]));
  const rows = targets.map(
    (target) => `(DEFAULT, ${id}, ${target}, ${(places.get(target) ?? 0) + 1})`,
  );
  await query(`INSERT INTO ${name}_link VALUES ${rows.join()} RETURNING id`);
}

/** Removes the other links, renumbers the lists that they were in, and appends the missing ones. */
async function relink(
  query: Query,
  name: Relation,
  id: number,
  targets: readonly number[],
): Promise<void> {
  const own = `FROM ${name}_link WHERE article = ${id} AND target`;
  const gone = await numbers(query, `SELECT target ${own} NOT IN (${targets.join()}) ORDER BY id`);
  if (gone.length > 0) {
    await query(`DELETE ${own} IN (${gone.join()})`);
    await query(`UPDATE ${name}_link l SET place = n FROM (SELECT id, row_number() OVER (PARTITION BY target ORDER BY place) n
      FROM ${name}_link WHERE target IN (${gone.join()})) o WHERE o.id = l.id`);
  }
  const kept = await numbers(query, `SELECT target ${own} IN (${targets.join()})`);
  const added = targets.filter((target) => !kept.includes(target));
  if (added.length > 0) await append(query, name, id, added);
}

function partsOf(query: Query, id: number): Promise<number[]> {
  return numbers(
    query,
    `SELECT p.* FROM part p JOIN part_link l ON p.id = l.part AND field = 'body' WHERE l.article = ${id}`,
  );
}

async function numbers(query: Query, text: string): Promise<number[]> {
  return (await query(text)).map(([first]) => Number(first));
}
