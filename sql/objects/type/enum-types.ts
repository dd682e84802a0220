/**
 * Defines the labels of enum types for CREATE TYPE, and changes them for ALTER TYPE. Rows never need rewriting, because
 * they store a label's rank (see enumeration.ts).
 */
import type { Steps } from '../../../base/steps.ts';
import type { TypeDescriptor } from '../../catalog/descriptors.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { TypeChange } from '../../parser/ast/ast-schema.ts';
import type { EnumLabel } from '../../types/enumeration.ts';
import { rankAfter, rankBetween } from '../../types/enumeration.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';

const LABEL_BYTES = 63;

export function* defineLabels(
  editor: SchemaEditor,
  id: number,
  names: readonly string[],
): Steps<readonly EnumLabel[]> {
  const labels: EnumLabel[] = [];
  const seen = new Set<string>();
  for (const label of names) {
    yield* editor.ports.yieldIfDue();
    checkLabel(label);
    if (seen.has(label)) {
      throw new SqlError(
        SQLSTATE.UNIQUE_VIOLATION,
        'duplicate key value violates unique constraint "pg_enum_typid_label_index"',
        { detail: `Key (enumtypid, enumlabel)=(${id}, ${label}) already exists.` },
      );
    }
    seen.add(label);
    const rank = rankAfter(labels.at(-1)?.rank);
    labels.push({ name: label, rank, oid: yield* editor.newObjectId() });
  }
  return labels;
}

function checkLabel(label: string): void {
  if (Buffer.byteLength(label, 'utf8') <= LABEL_BYTES) return;
  throw new SqlError(SQLSTATE.INVALID_NAME, `invalid enum label "${label}"`, {
    detail: `Labels must be ${LABEL_BYTES} bytes or less.`,
  });
}

export function* alterLabels(
  editor: SchemaEditor,
  type: TypeDescriptor,
  change: Extract<TypeChange, { kind: 'add value' | 'rename value' }>,
): Steps<void> {
  const labels =
    change.kind === 'add value'
      ? yield* withLabel(editor, type.labels, change)
      : renamed(type.labels, change.from, change.to);
  if (labels === undefined) return;

  yield* editor.write({ ...type, labels, version: type.version + 1 });
}

function* withLabel(
  editor: SchemaEditor,
  labels: readonly EnumLabel[],
  { label: name, ifNotExists, place }: Extract<TypeChange, { kind: 'add value' }>,
): Steps<readonly EnumLabel[] | undefined> {
  checkLabel(name);
  if (labels.some((label) => label.name === name)) {
    if (!ifNotExists) throw duplicateLabel(name);
    editor.ports.notice('42710', `enum label "${name}" already exists, skipping`);
    return undefined;
  }
  let at = labels.length;
  if (place !== undefined) at = labelIndexOf(labels, place.label) + (place.isBefore ? 0 : 1);
  const [before, after] = [labels[at - 1], labels[at]];
  const rank =
    after === undefined ? rankAfter(before?.rank) : rankBetween(before?.rank ?? '', after.rank);
  return labels.toSpliced(at, 0, { name, rank, oid: yield* editor.newObjectId() });
}

function renamed(labels: readonly EnumLabel[], from: string, to: string): readonly EnumLabel[] {
  checkLabel(to);
  const at = labelIndexOf(labels, from);
  if (labels.some((label) => label.name === to)) throw duplicateLabel(to);
  return labels.map((label, i) => (i === at ? { ...label, name: to } : label));
}

function labelIndexOf(labels: readonly EnumLabel[], name: string): number {
  const at = labels.findIndex((label) => label.name === name);
  if (at >= 0) return at;
  const message = `"${name}" is not an existing enum label`;
  throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message);
}

function duplicateLabel(name: string): SqlError {
  return new SqlError(SQLSTATE.DUPLICATE_OBJECT, `enum label "${name}" already exists`);
}
