/** The options of CREATE PUBLICATION ... WITH and ALTER PUBLICATION ... SET. */
import type { PublicationDescriptor, PublishedOperation } from '../../catalog/publications.ts';
import { PUBLISHED_OPERATIONS } from '../../catalog/publications.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { syntaxError } from '../../errors/sql-error.ts';
import type { StorageParameter } from '../../parser/ast/ast-schema.ts';
import { splitNames } from '../../parser/names/name-lists.ts';

export const VIA_ROOT = 'publish_via_partition_root';

type Options = Partial<Pick<PublicationDescriptor, 'operations' | 'isViaRoot' | 'sendsGenerated'>>;

const BOOLEANS: ReadonlyMap<string, boolean> = new Map([
  ...['true', 'on', '1'].map((word) => [word, true] as const),
  ...['false', 'off', '0'].map((word) => [word, false] as const),
]);

/** Returns only the options that the statement gives. */
export function optionsOf({ ports }: SchemaEditor, given: readonly StorageParameter[]): Options {
  let options: Options = {};
  for (const [i, { name, value, position }] of given.entries()) {
    if (given.slice(0, i).some((earlier) => earlier.name === name)) {
      ports.at(position, () => {
        throw syntaxError('conflicting or redundant options');
      });
    }
    if (name === 'publish') options = { ...options, operations: operationsOf(value) };
    else if (name === VIA_ROOT) {
      const isViaRoot = BOOLEANS.get(value?.toLowerCase() ?? 'true');
      if (isViaRoot === undefined) throw syntaxError(`${name} requires a Boolean value`);
      options = { ...options, isViaRoot };
    } else if (name === 'publish_generated_columns') {
      const sendsGenerated = value?.toLowerCase() === 'stored';
      if (!sendsGenerated && value?.toLowerCase() !== 'none') {
        const message = `invalid value for publication parameter "${name}": "${value ?? ''}"`;
        throw syntaxError(message).with({ detail: 'Valid values are "none" and "stored".' });
      }
      // The default is stored as an absent field, which every release can read.
      options = { ...options, sendsGenerated: sendsGenerated || undefined };
    } else throw syntaxError(`unrecognized publication parameter: "${name}"`);
  }
  return options;
}

function operationsOf(list: string | undefined): PublishedOperation[] {
  if (list === undefined) throw syntaxError('publish requires a parameter');
  const names = splitNames(list, ',');
  if (names === undefined) throw syntaxError('invalid list syntax in parameter "publish"');
  const unknown = names.find((name) => !PUBLISHED_OPERATIONS.some((each) => each === name));
  if (unknown !== undefined)
    throw syntaxError(`unrecognized value for publication option "publish": "${unknown}"`);
  return PUBLISHED_OPERATIONS.filter((each) => names.includes(each));
}
