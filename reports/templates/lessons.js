'use strict';
for (const knob of document.querySelectorAll('.knob')) {
  const figures = [...knob.querySelectorAll('figure')];
  const [label, input, output] = ['label', 'input', 'output'].map((name) => knob.querySelector(name));
  const turn = () => {
    figures.forEach((figure, at) => { figure.hidden = at !== +input.value; });
    output.textContent = figures[+input.value].dataset.value;
    input.setAttribute('aria-valuetext', output.textContent);
  };
  label.hidden = false;
  input.value = knob.dataset.begins;
  input.addEventListener('input', turn);
  turn();
}
