/**
 * Turns a statement of a function's body into one that a server can compile outside the function. Each variable becomes
 * a value of its type, so `RETURN NEW.id + n` becomes `SELECT ($1::public.orders).id + ($2::integer)`.
 */
import type {
  ColumnRef,
  Parameter,
  SelectExpr,
  SelectStar,
  StarRef,
  TableRef,
} from '../../../../../sql/parser/ast/ast.ts';
import type { ConflictColumns } from '../../../../../sql/parser/ast/ast-change.ts';
import { scan } from '../../../../../sql/parser/lexer/scanner.ts';
import type { Sql } from '../../../../../sql/parser/plpgsql/ast-plpgsql.ts';
import { findVariable } from '../../../../../sql/parser/plpgsql/names.ts';
import { quoteAlways } from '../../../../../sql/parser/print/print.ts';
import { nodesIn } from '../../../../../sql/routines/body-nodes.ts';

export interface NamedType {
  /** The qualified name, as SQL. */
  readonly name: string;
  readonly isRow: boolean;
}

/** A `record` variable has the columns of the last row that was assigned to it. A field's type may be unknown. */
export type VariableType =
  | NamedType
  | { readonly fields: ReadonlyMap<string, NamedType | undefined> };

export interface BodyContext {
  /** By slot. A variable whose type is unknown is missing. */
  readonly types: ReadonlyMap<number, VariableType>;
  /** The table that stands for each transition table of a trigger. */
  readonly transitionTables: ReadonlyMap<string, string>;
}

export interface Standalone {
  readonly text: string;
  /** Whether a variable of unknown type was replaced by NULL, so that the text may fail where the statement works. */
  readonly isApproximate: boolean;
  /** A system column, such as `xmin`, that the statement reads from a row variable. */
  readonly systemField: { readonly slot: number; readonly name: string } | undefined;
}

type Reference = ColumnRef | Parameter | SelectStar | StarRef;
type Node = Reference | ConflictColumns | SelectExpr | TableRef | { readonly kind?: undefined };

const SYSTEM_COLUMNS = new Set(['tableoid', 'ctid', 'xmin', 'xmax', 'cmin', 'cmax']);

/**
 * Variables become parameters, which a server cannot fold as it can constants. Use `nulls` for a statement to be run.
 */
export function standalone(
  { text, parsed, names }: Sql,
  { types, transitionTables }: BodyContext,
  values: 'parameters' | 'nulls' = 'parameters',
): Standalone {
  const source = text.slice(parsed.start, parsed.end);
  const tokens = scan(source);
  const tokenAt = new Map(tokens.map(({ startOffset }, i) => [startOffset + parsed.start, i]));
  const replacements = tokens.map(({ image }) => image);
  /** Replaces the first `count` parts of a dotted name. */
  const replace = (position: number, count: number, by: string): void => {
    const first = tokenAt.get(position);
    if (first !== undefined) replacements.fill('', first, first + 2 * count - 1)[first] = by;
  };
  const numbers = new Map<string, number>();
  let isApproximate = false;
  const valueOf = (type: VariableType | undefined): string => {
    isApproximate ||= type === undefined;
    if (type === undefined) return '(NULL)';
    if ('fields' in type) return `(ROW(${[...type.fields.values()].map(valueOf).join(', ')}))`;
    numbers.set(type.name, numbers.get(type.name) ?? numbers.size + 1);
    return `(${values === 'nulls' ? 'NULL' : `$${numbers.get(type.name)}`}::${type.name})`;
  };

  const nodes = nodesIn(parsed.statement) as readonly Node[];
  const inConflictTarget = new Set(
    nodes.flatMap((node) => (node.kind === 'conflict columns' ? nodesIn(node) : [])),
  );
  const unnamedItems = new Set<object>(
    nodes.flatMap((node) =>
      node.kind === 'select expr' && node.alias === undefined ? node.expr : [],
    ),
  );
  let systemField: Standalone['systemField'];
  for (const node of nodes) {
    if (node.kind === 'table ref') {
      const { schema, name, position } = node.name;
      const table = schema === undefined ? transitionTables.get(name) : undefined;
      if (table !== undefined)
        replace(position, 1, node.alias ? table : `${table} ${quoteAlways(name)}`);
    }
    if (!isReference(node) || inConflictTarget.has(node)) continue;
    const parts = partsOf(node);
    const found = findVariable(names, parts, ({ slot }) => mayHaveFields(types.get(slot)));
    if (found === undefined) continue;
    const { slot } = found.variable;
    const type = types.get(slot);
    const [field] = found.fields;
    let count = parts.length - found.fields.length;
    let value: string;
    if (field === undefined || (type !== undefined && 'name' in type)) {
      if (field !== undefined && SYSTEM_COLUMNS.has(field)) systemField = { slot, name: field };
      value = valueOf(type);
    } else {
      count++;
      value =
        field === '*' && type !== undefined
          ? [...type.fields.values()].map(valueOf).join(', ')
          : valueOf(type?.fields.get(field));
    }
    // An item of a select list is named after its variable.
    const isNamed = node.kind === 'column ref' && count === parts.length && unnamedItems.has(node);
    const isAlone = !['(', '[', '.'].includes(
      tokens[(tokenAt.get(node.position) ?? 0) - 1]?.image ?? '',
    );
    replace(
      node.position,
      count,
      isNamed && isAlone ? `${value} AS ${quoteAlways(parts.at(-1) ?? '')}` : value,
    );
  }
  const pieces = tokens.map(({ startOffset, image }, i) => {
    const gap = source.slice(startOffset + image.length, tokens[i + 1]?.startOffset ?? 0);
    return `${replacements[i]}${gap}`;
  });
  return { text: pieces.join(''), isApproximate, systemField };
}

function isReference(node: Node): node is Reference {
  return ['column ref', 'parameter', 'select star', 'star ref'].includes(node.kind ?? '');
}

function partsOf(node: Reference): readonly string[] {
  if (node.kind === 'parameter') return [`$${node.index}`];
  return node.kind === 'column ref' ? node.parts : [...node.qualifier, '*'];
}

function mayHaveFields(type: VariableType | undefined): boolean {
  return type === undefined || 'fields' in type || type.isRow;
}
