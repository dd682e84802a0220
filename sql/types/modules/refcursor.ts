/** The `refcursor` type: the name of a cursor, as passed to and from routines. */
import { STRING_FORMATS, moduleType } from './type-module.ts';
import type { TypeModule } from './type-module.ts';

export const REFCURSOR_TYPE: TypeModule<string> = {
  ...STRING_FORMATS,
  type: moduleType(1790),
  arrayOid: 2201,
  name: 'refcursor',
  category: 'U',
  order: 'none',
};

export const REFCURSOR = REFCURSOR_TYPE.type;
