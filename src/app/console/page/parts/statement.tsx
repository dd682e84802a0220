/** A statement in a list. It is shortened so that its tables and conditions stay visible. */
import { useMemo } from 'preact/hooks';
import { shortenStatement } from '../../../../../base/shorten-statement.ts';

const LENGTH_MAX = 200;

export function Statement({
  query,
  lengthMax = LENGTH_MAX,
}: {
  query: string;
  lengthMax?: number;
}) {
  const text = useMemo(() => shortenStatement(query, lengthMax), [query, lengthMax]);
  return <code class="sql">{text}</code>;
}
