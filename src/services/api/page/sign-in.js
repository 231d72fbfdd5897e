// Only a POST uses a sign-in link up, so a program that merely fetches the link does not.
document.forms[0].submit();
