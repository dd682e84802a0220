/**
 * Looks up text search configurations and dictionaries, and converts between OIDs and names for `regconfig` and
 * `regdictionary`.
 */
import type { SearchDescriptor } from '../../catalog/types/search-objects.ts';
import { asConfiguration, dictionaryOfDescriptor } from '../../catalog/types/search-objects.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { Configuration, Dictionary } from '../../functions/search/configurations.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import { fullName, plainName, relationOfText } from '../../parser/names/relation-names.ts';
import { shippedName, shippedOid } from '../../types/search/shipped.ts';
import { REGCONFIG } from '../../types/sql-type.ts';
import type { Naming } from './object-names.ts';
import type { SchemaSnapshot } from '../schema-snapshot.ts';

export class SearchNames {
  readonly #schema: SchemaSnapshot;
  readonly #path: readonly string[];

  constructor(schema: SchemaSnapshot, path: readonly string[]) {
    this.#schema = schema;
    this.#path = path;
  }

  configuration(oid: number): Configuration | undefined {
    return asConfiguration(this.#userDefined(oid))?.mappings;
  }

  dictionary(oid: number): Dictionary | undefined {
    const made = this.#userDefined(oid);
    return made?.kind === 'text search dictionary' ? dictionaryOfDescriptor(made) : undefined;
  }

  isVisible(oid: number): boolean {
    const made = this.#userDefined(oid);
    return made === undefined || this.#path.includes(made.schema);
  }

  /** Returns the name conversion for `type`, which is the OID of `regconfig` or `regdictionary`. */
  naming(type: number): Naming {
    const kind = type === REGCONFIG.oid ? 'text search configuration' : 'text search dictionary';
    return {
      nameOf: (oid) => {
        const made = this.#userDefined(oid);
        if (made?.kind !== kind) return this.#builtInName(type, oid);
        const isPlain = this.isVisible(oid) && shippedOid(type, made.name) === undefined;
        return isPlain ? quoteIdentifier(made.name) : fullName(made);
      },
      oidOf: (text) => {
        const { schema, name } = relationOfText(text);
        const named = this.#schema.searchObjects.filter(
          (each) => each.kind === kind && each.name === name,
        );
        const schemas = schema === undefined ? this.#path : [schema];
        const [made] = schemas.flatMap((each) => named.filter((found) => found.schema === each));
        return shippedOid(type, text) ?? made?.id;
      },
      missing: (text) => new SqlError('42704', `${kind} "${plainName(text)}" does not exist`),
    };
  }

  /**
   * Returns the name of a built-in object. One that comes with an extension is qualified with the extension's schema,
   * unless that is on the search path.
   */
  #builtInName(type: number, oid: number): string | undefined {
    const name = shippedName(type, oid);
    const extension = this.#schema.extensions.find((each) => each.name === name);
    return extension === undefined || this.#path.includes(extension.schema)
      ? name
      : fullName(extension);
  }

  #userDefined(oid: number): SearchDescriptor | undefined {
    return this.#schema.searchObjects.find(({ id }) => id === oid);
  }
}
