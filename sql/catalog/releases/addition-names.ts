/** Names overloads and casts as additions.ts lists them. */
import type { Overload } from '../../functions/resolve-overload.ts';
import type { Cast } from '../../types/casts/casts.ts';
import { catalogNameOf } from '../../types/type-registry.ts';

/** Returns a name such as `random(int4,int4)` or `concat(any...)`. */
export function signatureName(
  name: string,
  { argTypes, variadicType }: Overload,
  nameOf = catalogNameOf,
): string {
  const names = [...argTypes, ...(variadicType === undefined ? [] : [variadicType])].map((type) =>
    typeof type === 'string' ? type : nameOf(type),
  );
  return `${name}(${names.join()}${variadicType === undefined ? '' : '...'})`;
}

export function castName({ from, to }: Pick<Cast, 'from' | 'to'>, nameOf = catalogNameOf): string {
  return `${nameOf(from)}::${nameOf(to)}`;
}
