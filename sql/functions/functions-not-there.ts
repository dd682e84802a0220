/**
 * Functions that PostgreSQL has and Quorate has not, by families: such a call is refused with 0A000, while 42883 says
 * that the name or the arguments are wrong.
 */
const FAMILIES = [
  /^pgp_(pub_|key_id$)/,
  /^(xml|lo|txid|enum|inet|pg|brin|gin)_/,
  /^(to_ascii|mxid_age)$/,
  /^(to|row_to|array_to)_(jsonb?|array|reg[a-z]+)$/,
  /_to_(xml|xmlschema|xml_and_xmlschema)$/,
  /^(has_[a-z_]+_privilege|row_security_active|(obj|shobj|col)_description)$/,
  /^(xpath|xpath_exists)$/,
  /^(cash_words|is(horizontal|vertical|parallel|perp))$/,
];

export function isFunctionNotThere(name: string): boolean {
  return FAMILIES.some((family) => family.test(name));
}
