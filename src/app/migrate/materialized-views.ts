/** Fills materialized views, whose rows logical replication does not carry. */
import type { Migration } from './migration.ts';
import { counted } from './migration.ts';
import { listRelations, namesOf } from './relations.ts';
import type { Server } from './server.ts';

/** Refreshes the views of `to` that are populated in `from`. */
export async function refreshMaterializedViews(
  migration: Migration,
  from: Server,
  to: Server,
): Promise<void> {
  const populated = new Set(namesOf(await listRelations(from, "relkind = 'm' AND relispopulated")));
  const views = (await listRelations(to, "relkind = 'm'")).filter(({ name }) =>
    populated.has(name),
  );
  if (views.length === 0) return;
  const depths = await depthsOf(to);
  views.sort((a, b) => (depths.get(a.oid) ?? 0) - (depths.get(b.oid) ?? 0));
  await to.withSession(
    migration.signal,
    async (session) => {
      for (const { name, sql } of views) {
        migration.progress.showText(`Refreshing ${name}`);
        await session.run(`REFRESH MATERIALIZED VIEW ${sql}`);
      }
    },
    // A view's query can depend on the time zone, and its functions on the search path.
    { kind: 'defaults' },
  );
  migration.print(`Refreshed ${counted(views.length, 'materialized view')} in ${to.name}.`);
}

/** Returns for each view the length of the longest chain of views below it. */
async function depthsOf(server: Server): Promise<Map<string, number>> {
  const rows = await server.rows<'view' | 'depth'>(
    `WITH RECURSIVE reads AS (
       SELECT DISTINCT ev_class AS view, refobjid AS input FROM pg_rewrite r JOIN pg_depend
         ON classid = 'pg_rewrite'::regclass AND objid = r.oid AND refclassid = 'pg_class'::regclass
       WHERE refobjid <> ev_class),
     chains (view, depth) AS (
       SELECT view, 1 FROM reads
       UNION SELECT reads.view, depth + 1 FROM reads JOIN chains ON input = chains.view WHERE depth < 100)
     SELECT view, max(depth) AS depth FROM chains GROUP BY view`,
  );
  return new Map(rows.map(({ view, depth }) => [view, Number(depth)]));
}
