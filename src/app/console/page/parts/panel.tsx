/** A section of a view with a heading, which screen readers list as a region. */
import type { ComponentChildren } from 'preact';
import { useId } from 'preact/hooks';

interface Props {
  readonly title: string;
  /** The panel's CSS class. */
  readonly name: string;
  /** Controls shown next to the heading. */
  readonly tools?: ComponentChildren;
  readonly children: ComponentChildren;
}

/** Moves the focus from a button that is about to disappear to its panel. */
export function focusPanelOf(button: Element): void {
  button.closest<HTMLElement>('.panel')?.focus({ preventScroll: true });
}

export function Panel({ title, name, tools, children }: Props) {
  const id = useId();
  return (
    <section class={`panel ${name}`} aria-labelledby={id} tabIndex={-1}>
      <div class="panel-head">
        <h2 id={id}>{title}</h2>
        {tools}
      </div>
      {children}
    </section>
  );
}
