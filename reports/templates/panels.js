'use strict';
// Shows one `.panel` at a time: the one that the URL names, or else the first.
(() => {
  const panels = [...document.querySelectorAll('section')].filter((it) => it.matches('.panel'));
  if (panels.length === 0) return;

  /** @param {string} hash Either `#ID`, or parameters that include `in=ID`. */
  const named = (hash) => {
    const id = new URLSearchParams(hash.slice(1)).get('in') ?? hash.slice(1);
    return panels.find((panel) => panel.id === id);
  };
  const links = [...document.querySelectorAll('a')].filter((link) => named(link.hash));

  /** @param {HTMLElement} selected */
  const select = (selected) => {
    for (const panel of panels) panel.hidden = panel !== selected;
    for (const link of links) link.setAttribute('aria-current', String(link.hash === `#${selected.id}`));
    document.dispatchEvent(new Event('panelchange'));
  };

  for (const link of links) {
    link.addEventListener('click', (event) => {
      const panel = named(link.hash);
      if (!panel || event.ctrlKey || event.metaKey || event.shiftKey) return;
      event.preventDefault();
      history.pushState(null, '', link.hash);
      select(panel);
      panel.parentElement?.scrollIntoView();
      if (link.closest('.tabs')) return;
      panel.tabIndex = -1;
      panel.focus({ preventScroll: true });
    });
  }
  addEventListener('hashchange', () => {
    const panel = location.hash ? named(location.hash) : panels[0];
    if (panel) select(panel);
  });
  select(named(location.hash) ?? panels[0]);
})();
