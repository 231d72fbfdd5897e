-- The SHA-256 of a secret that only the applicant has, who asks with it for the state of the application.
CREATE TABLE applicant_secrets (
    applicant INTEGER PRIMARY KEY,
    sha256 TEXT NOT NULL
) STRICT;
