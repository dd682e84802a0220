/**
 * Functions that PostgreSQL has and Quorate has not, by families: such a call is refused with 0A000, while 42883 says
 * that the name or the arguments are wrong.
 */
const FAMILIES = [
  /^(xml|ts|lo|txid|enum|inet|pg|brin|gin)_/,
  /^jsonb?_to_tsvector$/,
  /^(to_ascii|mxid_age|get_current_ts_config)$/,
  /^(to|row_to|array_to|tsvector_to)_(jsonb?|tsvector|tsquery|array|reg[a-z]+)$/,
  /_to_(xml|xmlschema|xml_and_xmlschema|tsvector|tsquery)$/,
  /^(has_[a-z_]+_privilege|row_security_active|(obj|shobj|col)_description)$/,
  /^(xpath|xpath_exists|setweight|numnode|querytree|strip|tsquery_phrase)$/,
  /^(cash_words|is(horizontal|vertical|parallel|perp))$/,
];

export function isFunctionNotThere(name: string): boolean {
  return FAMILIES.some((family) => family.test(name));
}
