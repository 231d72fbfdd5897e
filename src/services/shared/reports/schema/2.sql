-- Applicants for accounts, their documents, and the decisions about them. None of this is in a log.

-- `personal` is sealed: only the secret key opens it. Empty: erased.
CREATE TABLE applicants (
    applicant INTEGER PRIMARY KEY,
    time INTEGER NOT NULL,
    personal TEXT NOT NULL
) STRICT;

CREATE TABLE applicant_documents (
    applicant INTEGER NOT NULL,
    number INTEGER NOT NULL,
    time INTEGER NOT NULL,
    kind TEXT NOT NULL,
    sha256 TEXT NOT NULL,
    PRIMARY KEY (applicant, number)
) STRICT, WITHOUT ROWID;

CREATE TABLE applicant_decisions (
    applicant INTEGER NOT NULL,
    number INTEGER NOT NULL,
    time INTEGER NOT NULL,
    decision TEXT NOT NULL,
    account INTEGER NOT NULL,
    decided_by TEXT NOT NULL,
    reason TEXT NOT NULL,
    PRIMARY KEY (applicant, number)
) STRICT, WITHOUT ROWID;
