/**
 * Name patterns of functions that PostgreSQL has and Quorate lacks. Calling one fails with 0A000 (not supported)
 * instead of 42883, which would suggest a wrong name or wrong arguments.
 */
import { isNewerFunctionName } from './newer-functions.ts';
const UNSUPPORTED_NAMES = [
  /^pgp_(pub_|key_id$)/,
  /^(xml|txid|enum|inet|pg|brin|gin)_/,
  /^to_ascii$/,
  /^(to|row_to|array_to)_(jsonb?|array|reg[a-z]+)$/,
  /_to_(xml|xmlschema|xml_and_xmlschema)$/,
  /^(has_[a-z_]+_privilege|row_security_active|(obj|shobj|col)_description)$/,
  /^(xpath|xpath_exists)$/,
  /^(cash_words|is(horizontal|vertical|parallel|perp))$/,
];

export function isUnsupportedFunction(name: string): boolean {
  return isNewerFunctionName(name) || UNSUPPORTED_NAMES.some((family) => family.test(name));
}
