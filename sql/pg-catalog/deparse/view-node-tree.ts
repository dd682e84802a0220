/**
 * Builds `pg_rewrite.ev_action`, which is a view's query in PostgreSQL's `pg_node_tree` format. Tools such as PostgREST
 * read its target list to find the keys behind the view's columns. The tree has no expressions and no range table.
 */
import { QueryNotes } from '../../binder/queries/query-notes.ts';
import type { BoundQuery } from '../../binder/bind-context.ts';
import type { Descriptor, ViewDescriptor } from '../../catalog/descriptors.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { bindForDescription } from './view-binding.ts';

/** `used` holds the objects that the view's query names. */
export function viewNodeTree(view: ViewDescriptor, used: ReadonlyMap<number, Descriptor>): string {
  const sources = sourcesOf(view, used);
  const entries = view.columns.map(({ name }, i) => {
    const { tableId = 0, columnNumber = 0 } = sources?.[i] ?? {};
    const origin = `:resorigtbl ${tableId} :resorigcol ${columnNumber}`;
    return `{TARGETENTRY :resno ${i + 1} :resname ${token(name)} ${origin} :resjunk false}`;
  });
  const targets = entries.length === 0 ? '<>' : `(${entries.join(' ')})`;
  return `({QUERY :commandType 1 :querySource 0 :canSetTag true :targetList ${targets}})`;
}

function sourcesOf(
  view: ViewDescriptor,
  used: ReadonlyMap<number, Descriptor>,
): BoundQuery['sources'] {
  try {
    return bindForDescription(view, (id) => used.get(id), new QueryNotes()).sources;
  } catch (error) {
    // A view that no longer binds must not make `pg_rewrite` unreadable, because pg_dump reads it.
    if (error instanceof SqlError) return undefined;
    throw error;
  }
}

/** Escapes a name as PostgreSQL's `outToken` does, so that it reads as one token and not as a number or NULL. */
function token(name: string): string {
  return name.replaceAll(/^(?:[<"\d]|[+-](?=[\d.]))|[ \n\t(){}\\]/g, String.raw`\$&`);
}
