/** A table with column headers. If it is too wide or too long it scrolls, also with the keyboard. */
import type { ComponentChildren } from 'preact';

export interface Column {
  readonly name: string;
  readonly isNumber?: boolean;
}

interface Props {
  readonly label: string;
  readonly columns: readonly Column[];
  readonly rows: readonly (readonly ComponentChildren[])[];
  /** Stable row keys. Required if rows contain a button and can appear or disappear. */
  readonly keys?: readonly number[];
}

export function DataTable({ label, columns, rows, keys }: Props) {
  const classes = columns.map(({ isNumber }) => (isNumber === true ? 'number' : undefined));
  return (
    <div class="data" role="group" aria-label={label} tabIndex={0}>
      <table>
        <thead>
          <tr>
            {columns.map(({ name }, i) => (
              <th key={i} class={classes[i]} scope="col">
                {name}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row, r) => (
            <tr key={keys?.[r] ?? r}>
              {row.map((cell, i) => (
                <td key={i} class={classes[i]}>
                  {cell}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
