#include "tools/admin/cert_files.h"

#include "tools/admin/admin_options.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <openssl/err.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

bool cert_fail(const struct cert_dir *dir, const char *name, const char *cause)
{
	admin_say("%s/%s: %s", dir->path, name, cause);
	return false;
}

bool cert_fail_crypto(const struct cert_dir *dir, const char *name)
{
	const char *reason = ERR_reason_error_string(ERR_peek_last_error());

	return cert_fail(dir, name, reason ? reason : "OpenSSL cannot create it");
}

bool cert_exists(const struct cert_dir *dir, const char *name)
{
	struct stat st;

	return !fstatat(dir->fd, name, &st, AT_SYMLINK_NOFOLLOW) || errno != ENOENT;
}

BIO *cert_open_pem(const struct cert_dir *dir, const char *name)
{
	char path[PATH_MAX + CERT_NAME_MAX];
	BIO *pem = tls_buffer_new();
	int error;

	snprintf(path, sizeof path, "%s/%s", dir->path, name);
	error = pem ? tls_read_file(path, pem) : ENOMEM;
	if (!error)
		return pem;
	cert_fail(dir, name, strerror(error));
	BIO_free(pem);
	return NULL;
}

EVP_PKEY *cert_read_key(const struct cert_dir *dir, const char *name)
{
	BIO *pem = cert_open_pem(dir, name);
	const char *why = "";
	EVP_PKEY *key = pem ? tls_read_key(pem, &why) : NULL;

	if (pem && !key)
		cert_fail(dir, name, why);
	BIO_free(pem);
	return key;
}

/* A daemon that could read the old file must be able to read its replacement. */
static bool copy_permissions(const struct cert_dir *dir, const char *name, int fd)
{
	struct stat old;

	if (fstatat(dir->fd, name, &old, 0))
		return errno == ENOENT;
	return !fchown(fd, old.st_uid, old.st_gid) && !fchmod(fd, old.st_mode & 0777);
}

static bool print_text(BIO *pem, const char *text)
{
	return !text || !*text || BIO_puts(pem, text) == (int)strlen(text);
}

static bool print_certificate(BIO *pem, const X509 *cert)
{
	const bool has_trust_settings = i2d_X509_AUX(cert, NULL) != i2d_X509(cert, NULL);

	return has_trust_settings ? PEM_write_bio_X509_AUX(pem, cert)
				  : PEM_write_bio_X509(pem, cert);
}

bool cert_print_pem(BIO *pem, struct cert_contents c)
{
	bool ok = print_text(pem, c.text) &&
		  (!c.key || PEM_write_bio_PrivateKey(pem, c.key, NULL, NULL, 0, NULL, NULL)) &&
		  (!c.cert || print_certificate(pem, c.cert));

	for (int i = 0; ok && i < sk_X509_num(c.bundle); i++)
		ok = print_certificate(pem, sk_X509_value(c.bundle, i));
	return ok && print_text(pem, c.tail);
}

static bool has_contents(const struct cert_dir *dir, const char *name, struct cert_contents c)
{
	char path[PATH_MAX + CERT_NAME_MAX], *old_text = NULL, *new_text = NULL;
	BIO *old = tls_buffer_new(), *new = tls_buffer_new();
	long len = -1;
	bool is_same;

	snprintf(path, sizeof path, "%s/%s", dir->path, name);
	if (old && new && !tls_is_pipe(path) && !tls_read_file(path, old) && cert_print_pem(new, c))
		len = BIO_get_mem_data(old, &old_text);
	is_same = len > 0 && len == BIO_get_mem_data(new, &new_text) &&
		  !memcmp(old_text, new_text, (size_t)len);
	BIO_free(old);
	BIO_free(new);
	return is_same;
}

bool cert_write_pem(const struct cert_dir *dir, const char *name, struct cert_contents c)
{
	char temporary[CERT_NAME_MAX + 8];
	BIO *pem;
	bool ok;
	int fd;

	if (has_contents(dir, name, c))
		return true;
	snprintf(temporary, sizeof temporary, ".%s.tmp", name);
	unlinkat(dir->fd, temporary, 0);
	fd = openat(dir->fd, temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
		    c.key || c.tail ? 0600 : 0644);
	if (fd < 0)
		return cert_fail(dir, name, strerror(errno));
	pem = BIO_new_fd(fd, BIO_NOCLOSE);
	ok = pem && copy_permissions(dir, name, fd) && cert_print_pem(pem, c) && !fsync(fd) &&
	     !renameat(dir->fd, temporary, dir->fd, name) && !fsync(dir->fd);
	if (!ok) {
		cert_fail(dir, name, errno ? strerror(errno) : "short write; is the disk full?");
		unlinkat(dir->fd, temporary, 0);
	}
	BIO_free(pem);
	close(fd);
	return ok;
}
