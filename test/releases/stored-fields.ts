/**
 * Lists the fields that descriptors, values and the syntax trees of stored SQL can have, from their TypeScript types.
 * They are named as in sql/catalog/releases/additions.ts.
 */
import path from 'node:path';
import {
  API,
  type Checker,
  ModuleKind,
  type Symbol,
  SymbolFlags,
  type Type,
  TypeFlags,
} from 'typescript/sync';
import { must } from '../../base/assert.ts';

const ROOTS = [
  ['field', 'sql/catalog/descriptors.ts', 'Descriptor'],
  ['field', 'sql/types/datum.ts', 'Value'],
  ['syntax', 'sql/parser/ast/ast-change.ts', 'RowStatement'],
  ['syntax', 'sql/parser/ast/ast.ts', 'Expr'],
  ['syntax', 'sql/parser/ast/ast-schema.ts', 'CreateSequence'],
  ['syntax', 'sql/parser/plpgsql/ast-plpgsql.ts', 'Body'],
] as const;

/** These hold a user's value, or a statement of any kind. `RowStatement` covers the statements that are checked. */
const OPAQUE = new Set(['missing', 'parsed']);

/** Lists the fields. It does not look into a field or a kind of node for which `isLeaf` holds. */
export type FieldLister = (
  registry: 'field' | 'syntax',
  isLeaf?: (name: string) => boolean,
) => string[];

/** Starts the compiler in a child process, which ends with this process. */
export function storedFieldsOf(root: string): FieldLister {
  const program = new API({ cwd: root }).createProgram(
    ROOTS.map(([, file]) => path.join(root, file)),
    {
      strict: true,
      lib: ['lib.es2015.d.ts'],
      types: [],
      module: ModuleKind.Preserve,
      allowImportingTsExtensions: true,
    },
  );
  const checker = program.getProject().checker;
  const types = ROOTS.map(([, file, name]) => {
    const source = must(program.getSourceFile(path.join(root, file)), `${file} is missing`);
    const exported = checker.getExportsOfModule(must(checker.getSymbolAtLocation(source)));
    return checker.getDeclaredTypeOfSymbol(must(exported.find((each) => each.name === name)));
  });
  return (registry, isLeaf = () => false) =>
    fieldsIn(
      checker,
      types.filter((_, i) => ROOTS[i]?.[0] === registry),
      isLeaf,
    );
}

function fieldsIn(
  checker: Checker,
  roots: readonly Type[],
  isLeaf: (name: string) => boolean,
): string[] {
  const names = new Set<string>();
  const visited = new Map<Type, Set<string>>();
  const visitField = (name: string, property: Symbol): void => {
    names.add(name);
    if (isLeaf(name) || OPAQUE.has(property.name) || property.name === 'kind') return;
    const type = checker.getTypeOfSymbol(property);
    for (const value of literalsOf(type)) names.add(`${name}=${value}`);
    visit(type, property.name);
  };
  const visit = (type: Type, holder: string): void => {
    const holders = visited.get(type) ?? new Set();
    if (holders.has(holder)) return;
    visited.set(type, holders.add(holder));
    if (type.isUnionType()) for (const each of type.getTypes()) visit(each, holder);
    else if ((type.flags & (TypeFlags.Object | TypeFlags.Intersection)) !== 0) {
      const element = type.getNumberIndexType() ?? type.getStringIndexType();
      if (element === undefined) visitObject(type, holder);
      else visit(element, holder);
    }
  };
  const visitObject = (type: Type, holder: string): void => {
    const kind = type.getProperty('kind');
    const kinds = kind === undefined ? [] : literalsOf(checker.getTypeOfSymbol(kind));
    const fields = type.getProperties().filter(isData);
    for (const owner of kinds.length === 0 ? [holder] : kinds) {
      if (isLeaf(`${owner}.kind`)) names.add(`${owner}.kind`);
      else for (const field of fields) visitField(`${owner}.${field.name}`, field);
    }
  };
  for (const type of roots) visit(type, '');
  return [...names].sort();
}

function literalsOf(type: Type): string[] {
  const alternatives = type.isUnionType() ? type.getTypes() : [type];
  return alternatives.flatMap((each) => (each.isStringLiteralType() ? each.value : []));
}

function isData({ flags, name }: Symbol): boolean {
  return (flags & SymbolFlags.Method) === 0 && !name.includes('@');
}
