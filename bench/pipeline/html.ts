/** Builds HTML and SVG elements. Texts and attribute values are escaped unless they are already `Markup`. */

export interface Markup {
  readonly text: string;
}

type Content = Markup | string | readonly Content[];
type Attributes = Readonly<Record<string, string | number>>;

/** An element without content closes itself, which is valid in SVG and for HTML's void elements. */
export function tag(name: string, attributes: Attributes, ...content: readonly Content[]): Markup {
  const pairs = Object.entries(attributes).map(([key, value]) => ` ${key}="${textOf(`${value}`)}"`);
  const end = content.length === 0 ? '/>' : `>${textOf(content)}</${name}>`;
  return { text: `<${name}${pairs.join('')}${end}` };
}

function textOf(content: Content): string {
  if (typeof content === 'string')
    return content.replace(/[&<>"]/g, (c) => `&#${c.charCodeAt(0)};`);
  return 'text' in content ? content.text : content.map(textOf).join('');
}
