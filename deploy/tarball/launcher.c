/* deploy/tarball/launcher.c: what bin/ of the portable tarball holds, under each program's name.
 * An ELF file can name its dynamic loader only by an absolute path, and the host's loader may be
 * older than our glibc, or musl's. So this statically linked program finds the unpacked tarball
 * and replaces itself with our loader, which runs the real program. The process id stays. */
#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sysexits.h>
#include <unistd.h>

/* Where distributions keep the certificate authorities that the administrator trusts. */
static const char *const host_authorities[] = {
    "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Ubuntu, Alpine, Arch */
    "/etc/pki/tls/certs/ca-bundle.crt",                  /* Red Hat, Amazon Linux */
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora */
    "/etc/ssl/ca-bundle.pem",                            /* SUSE */
    "/etc/ssl/cert.pem",
};

_Noreturn static void die(const char *what, const char *path)
{
    fprintf(stderr,
            "dunlin: cannot %s %s: %s; keep the unpacked tarball whole, and put symbolic links "
            "to its programs on the PATH, not copies\n",
            what, path, strerror(errno));
    exit(EX_UNAVAILABLE);
}

__attribute__((format(printf, 1, 2))) static char *format_path(const char *format, ...)
{
    char *path;
    va_list args;
    va_start(args, format);
    int length = vasprintf(&path, format, args);
    va_end(args);
    if (length < 0) die("allocate", "a path");
    return path;
}

/* A variable that the user has set wins. */
static void set_default(const char *name, const char *value)
{
    if (setenv(name, value, 0) != 0) die("set", name);
}

static const char *find_authorities(const char *root)
{
    for (size_t i = 0; i < sizeof host_authorities / sizeof *host_authorities; i++)
        if (access(host_authorities[i], F_OK) == 0) return host_authorities[i];
    return format_path("%s/share/ca-certificates.crt", root);
}

/* Debian's libraries look in Debian's directories. On another host these are missing, or hold
 * settings and plug-ins that were made for other versions. */
static void redirect_libraries(const char *root)
{
    set_default("SSL_CERT_FILE", find_authorities(root));
    set_default("OPENSSL_CONF", "/dev/null");
    set_default("OPENSSL_MODULES", format_path("%s/lib/ossl-modules", root));
    set_default("OPENSSL_ENGINES", "/dev/null");
    /* librdkafka has PLAIN, SCRAM and OAUTHBEARER built in, and needs no plug-in of Cyrus SASL. */
    set_default("SASL_PATH", "/dev/null");
}

/* Cuts the last component off the absolute @path, and returns that component. */
static char *cut_name(char *path)
{
    char *slash = strrchr(path, '/');
    if (slash == NULL) {
        errno = ENOENT;
        die("find", "the tarball's directory");
    }
    *slash = '\0';
    return slash + 1;
}

int main(int argc, char **argv)
{
    /* Unlike argv[0], AT_EXECFN is the file that was executed, also after a search of the PATH. */
    const char *called = (const char *)getauxval(AT_EXECFN); // NOLINT(performance-no-int-to-ptr)
    char root[PATH_MAX];
    if (realpath(called, root) == NULL) die("resolve", called);
    const char *name = cut_name(root);
    (void)cut_name(root);
    redirect_libraries(root);

    /* The loader has the program's name, because the kernel names the process after it. */
    char *loader = format_path("%s/libexec/loaders/%s/%s", root, name, name);
    /* $ORIGIN is the real program's directory. A literal path would be split at its colons. */
    char *first[] = {loader,      "--library-path",   "$ORIGIN/../lib",
                     "--preload", "libdunlin-nss.so", format_path("%s/libexec/%s", root, name)};
    size_t count = sizeof first / sizeof *first;
    char **words = calloc(count + (size_t)argc + 1, sizeof *words);
    if (words == NULL) die("allocate", "the arguments");
    memcpy(words, first, sizeof first);
    for (int i = 1; i < argc; i++)
        words[count++] = argv[i];
    execv(loader, words);
    die("run", loader);
}
