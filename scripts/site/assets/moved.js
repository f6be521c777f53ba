// An empty anchor before a link marks a section that has moved, as in docs/algorithms.md. A visitor who
// arrives at that anchor goes on to the section.
{
  const anchor = document.getElementById(decodeURIComponent(location.hash.slice(1)));
  if (anchor?.matches("a:empty") && anchor.nextElementSibling?.href) {
    location.replace(anchor.nextElementSibling.href);
  }
}
