'use strict';
(() => {
  const all = (what, where = document) => [...where.querySelectorAll(what)];
  const steps = all('.steps li');
  const pictures = all('svg.picture:not(.lead *)').map((svg) => ({
    svg, marks: all('[data-a]', svg),
    from: +svg.dataset.from, to: +svg.dataset.to, left: +svg.dataset.left, right: +svg.dataset.right,
  }));
  // When folded, each idle interval is capped at a twentieth of the timeline's duration.
  for (const picture of pictures) {
    const marks = picture.marks.filter((mark) => !mark.matches('.time'));
    const times = marks.flatMap((mark) => [+mark.dataset.a, +(mark.dataset.b ?? mark.dataset.a)]);
    const knots = [...new Set([picture.from, ...times, picture.to])].sort((a, b) => a - b);
    const most = (picture.to - picture.from) / 20;
    let past = 0;
    const folded = knots.map((knot, at) => (past += at ? Math.min(most, knot - knots[at - 1]) : 0));
    picture.fold = (time) => {
      const at = knots.findIndex((knot) => knot >= time);
      if (at <= 0) return at < 0 ? past : 0;
      const share = (time - knots[at - 1]) / (knots[at] - knots[at - 1]);
      return folded[at - 1] + share * (folded[at] - folded[at - 1]);
    };
  }
  const stages = new Map(all('.stage:has(.controls)').map((figure) => [figure, new Stage(figure)]));
  let isFolded = false;
  let view = null;
  let here = -1;

  const xOf = (picture, at) => {
    let [from, to] = view || [picture.from, picture.to];
    if (isFolded) [at, from, to] = [at, from, to].map(picture.fold);
    return picture.left + ((at - from) / (to - from)) * (picture.right - picture.left);
  };
  const clamp = (picture, x) => Math.min(picture.right, Math.max(picture.left, x));

  for (const stage of stages.values()) stage.xOf = (svg, at) => xOf(pictures.find((it) => it.svg === svg), at);

  const draw = () => {
    for (const picture of pictures) {
      for (const mark of picture.marks) {
        const a = xOf(picture, +mark.dataset.a);
        const b = mark.dataset.b === undefined ? a : xOf(picture, +mark.dataset.b);
        const shown = b >= picture.left && a <= picture.right;
        mark.toggleAttribute('hidden', !shown);
        mark.setAttribute('visibility', shown ? 'visible' : 'hidden');
        if (mark.tagName === 'rect') {
          mark.setAttribute('x', clamp(picture, a));
          mark.setAttribute('width', Math.max(1, clamp(picture, b) - clamp(picture, a)));
        } else if (mark.tagName === 'circle') {
          mark.setAttribute('cx', a);
        } else if (mark.tagName === 'line') {
          mark.setAttribute('x1', clamp(picture, a));
          mark.setAttribute('x2', clamp(picture, b));
        } else {
          mark.setAttribute('x', a);
        }
      }
    }
    stages.forEach((stage) => stage.draw());
  };

  const remember = () => {
    const parts = all('.panel:not([hidden])').map((panel) => 'in=' + panel.id);
    if (here >= 0) parts.push('at=' + steps[here].id);
    if (isFolded) parts.push('fold=1');
    if (view) parts.push('view=' + view.map(Math.round).join('-'));
    history.replaceState(null, '', parts.length ? '#' + parts.join('&') : location.pathname + location.search);
  };

  const go = (to, focus = true) => {
    if (to < 0 || to >= steps.length) return;
    if (here >= 0) steps[here].classList.remove('here');
    here = to;
    steps[here].classList.add('here');
    steps[here].closest('details').open = true;
    if (focus) steps[here].focus({ preventScroll: false });
    for (const figure of all('.stage', steps[here].closest('.pair'))) stages.get(figure)?.seek(+steps[here].dataset.at);
    draw();
    remember();
  };

  const next = (direction) => {
    let at = here + direction;
    while (steps[at]?.closest('[hidden]')) at += direction;
    return at;
  };

  const find = (direction) => {
    for (let at = here + direction; at >= 0 && at < steps.length; at += direction) {
      if (steps[at].matches('.harm, .fault') && !steps[at].closest('[hidden]')) return go(at);
    }
  };

  const zoom = (factor, move = 0) => {
    const whole = pictures.find((picture) => !picture.svg.closest('[hidden]'));
    if (!whole) return;
    const [from, to] = view || [whole.from, whole.to];
    const middle = here >= 0 && factor < 1 ? +steps[here].dataset.at : (from + to) / 2;
    const half = ((to - from) / 2) * factor;
    const shift = move * (to - from);
    view = [middle - half + shift, middle + half + shift];
    if (view[1] - view[0] >= whole.to - whole.from) view = null;
    draw();
    remember();
  };

  const keys = {
    j: () => go(next(1)), k: () => go(next(-1)), f: () => { isFolded = !isFolded; draw(); remember(); }, n: () => find(1), p: () => find(-1),
    '+': () => zoom(0.5), '=': () => zoom(0.5), '-': () => zoom(2),
    0: () => { view = null; draw(); remember(); },
    ArrowLeft: () => view && zoom(1, -0.25), ArrowRight: () => view && zoom(1, 0.25),
  };
  document.addEventListener('keydown', (event) => {
    if (event.ctrlKey || event.metaKey || event.altKey || !keys[event.key] || event.target.matches('input')) return;
    if (event.key.startsWith('Arrow') && !view) return;
    event.preventDefault();
    keys[event.key]();
  });
  steps.forEach((step, at) => {
    step.addEventListener('click', () => go(at, false));
    step.addEventListener('focus', () => here !== at && go(at, false));
  });

  document.addEventListener('panelchange', () => {
    steps[here]?.classList.remove('here');
    [here, view] = [-1, null];
    stages.forEach((stage) => stage.pause());
    draw();
  });

  all('.filter').forEach((filter) => {
    const box = filter.querySelector('input');
    const own = all('.steps li', filter.parentElement);
    filter.hidden = false;
    box.addEventListener('input', () => {
      const wanted = box.value.trim().toLowerCase();
      own.forEach((step) => { step.hidden = !step.textContent.toLowerCase().includes(wanted); });
    });
  });

  const params = new URLSearchParams(location.hash.slice(1));
  isFolded = params.has('fold');
  if (params.has('view')) view = params.get('view').split('-').map(Number);
  const at = steps.findIndex((step) => step.id === params.get('at'));
  if (at >= 0) go(at); else if (view || isFolded) draw();
})();
