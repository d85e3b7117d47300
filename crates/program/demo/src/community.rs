//! The tenants and their web applications on a good day. The stories change some of their requests.

pub const MEETUPS: &str = "meetups";
pub const PACKAGES: &str = "packages";
pub const WEBSITE: &str = "website";
/// The interface opens the tenant that comes first in the alphabet.
pub const TENANTS: [&str; 3] = [MEETUPS, PACKAGES, WEBSITE];
/// The operator's tenant has no applications, but the metrics of the host and of most pods.
pub const PLATFORM: &str = "platform";

pub static APPLICATIONS: [&WebApplication; 7] =
    [&MEETUP_SITE, &CONFERENCE_SITE, &ACCOUNTS, &PACKAGE_INDEX, &PACKAGE_SEARCH, &DOCS, &BLOG];

pub struct WebApplication {
    pub tenant: &'static str,
    pub name: &'static str,
    pub release: u32,
    pub log_format: AccessLogFormat,
    /// The daily mean, without the calls of other applications.
    pub requests_per_minute: f64,
    /// Visitors request all of them equally often.
    pub routes: &'static [WebRoute],
    pub probed_path: &'static str,
}

pub struct WebRoute {
    pub pattern: &'static str,
    /// The median, without queries and calls.
    pub own_millis: f64,
    pub response_bytes: u64,
    /// It queries each of them once.
    pub tables: &'static [&'static str],
    /// It calls the first route of this application, which has the same tenant.
    pub callee: Option<&'static WebApplication>,
}

#[derive(Clone, Copy)]
pub enum AccessLogFormat {
    Combined,
    Json,
    Logfmt,
}

pub static MEETUP_SITE: WebApplication = WebApplication {
    tenant: MEETUPS,
    name: "meetup-site",
    release: 41,
    log_format: AccessLogFormat::Combined,
    requests_per_minute: 4.5,
    routes: &[
        route("/", 14.0, 48_000, &[]),
        route("/events", 31.0, 86_000, &["events", "venues"]),
        route("/profile", 18.0, 23_000, &[]).calling(&ACCOUNTS),
    ],
    probed_path: "/events",
};

pub static CONFERENCE_SITE: WebApplication = WebApplication {
    tenant: MEETUPS,
    name: "conference-site",
    release: 17,
    log_format: AccessLogFormat::Json,
    requests_per_minute: 3.0,
    routes: &[
        route("/schedule", 38.0, 132_000, &["rooms", "talks"]),
        route("/talks/{id}", 21.0, 37_000, &["talks"]).calling(&ACCOUNTS),
    ],
    probed_path: "/",
};

static ACCOUNTS: WebApplication = WebApplication {
    tenant: MEETUPS,
    name: "accounts",
    release: 8,
    log_format: AccessLogFormat::Logfmt,
    requests_per_minute: 0.0,
    routes: &[route("/api/members/{id}", 5.0, 900, &["members"])],
    probed_path: "/",
};

pub static PACKAGE_INDEX: WebApplication = WebApplication {
    tenant: PACKAGES,
    name: "package-index",
    release: 230,
    log_format: AccessLogFormat::Json,
    requests_per_minute: 2.5,
    routes: &[
        route("/projects/{id}", 24.0, 410_000, &["projects", "releases"]),
        route("/search", 12.0, 64_000, &[]).calling(&PACKAGE_SEARCH),
    ],
    probed_path: "/",
};

static PACKAGE_SEARCH: WebApplication = WebApplication {
    tenant: PACKAGES,
    name: "package-search",
    release: 12,
    log_format: AccessLogFormat::Logfmt,
    requests_per_minute: 0.0,
    routes: &[route("/api/matches", 42.0, 7000, &["keywords"])],
    probed_path: "/",
};

pub static DOCS: WebApplication = WebApplication {
    tenant: WEBSITE,
    name: "docs",
    release: 96,
    log_format: AccessLogFormat::Combined,
    requests_per_minute: 1.5,
    routes: &[route("/tutorial", 7.0, 95_000, &[]), route("/reference", 9.0, 240_000, &[])],
    probed_path: "/",
};

pub static BLOG: WebApplication = WebApplication {
    tenant: WEBSITE,
    name: "blog",
    release: 5,
    log_format: AccessLogFormat::Combined,
    requests_per_minute: 1.0,
    routes: &[route("/posts/{id}", 26.0, 71_000, &["posts"])],
    probed_path: "/",
};

pub fn project_name(tenant: &str) -> &'static str {
    match tenant {
        MEETUPS => "Events",
        PACKAGES => "Packages",
        _ => "Website",
    }
}

const fn route(
    pattern: &'static str,
    own_millis: f64,
    response_bytes: u64,
    tables: &'static [&'static str],
) -> WebRoute {
    WebRoute { pattern, own_millis, response_bytes, tables, callee: None }
}

impl WebRoute {
    const fn calling(self, callee: &'static WebApplication) -> WebRoute {
        WebRoute { callee: Some(callee), ..self }
    }
}
