import { type ComponentChildren, Fragment } from "preact";
import { hashOf, type Route } from "../route.ts";
import { visibleLine } from "../text/visible.ts";

/** The path to a page, its name, and its actions. */
export function Heading(
  { path, title, badge, children }: {
    readonly path: readonly { readonly name: string; readonly to: Route }[];
    readonly title: string;
    readonly badge?: ComponentChildren;
    readonly children?: ComponentChildren;
  },
) {
  return (
    <header class="heading">
      <div class="path">
        {path.map(({ name, to }) => (
          <Fragment key={hashOf(to)}>
            <a href={hashOf(to)}>
              <bdi>{visibleLine(name)}</bdi>
            </a>
            <span aria-hidden="true">/</span>
          </Fragment>
        ))}
        <h1 tabIndex={-1} title={visibleLine(title)}>
          <bdi>{visibleLine(title)}</bdi>
        </h1>
        {badge}
      </div>
      <div class="actions">{children}</div>
    </header>
  );
}
