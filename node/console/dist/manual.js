// The console's content security policy lets no form be submitted, so a search is opened as a link.
const form = document.forms[0];
form?.addEventListener('submit', (event) => {
  event.preventDefault();
  const query = String(new FormData(form).get('q'));
  location.assign(`${form.action}?q=${encodeURIComponent(query)}`);
});
