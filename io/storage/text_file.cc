#include "io/storage/text_file.h"

#include <array>
#include <cerrno>
#include <cstdio>
#include <filesystem>

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "io/errno_text.h"
#include "io/file.h"

namespace starling::io {
std::unexpected<std::string> file_failure(std::string_view call, const std::string& path,
                                          int error) {
  return std::unexpected(std::string(call) + " " + path + ": " + errno_text(error));
}

bool write_whole(int descriptor, std::string_view text) {
  while (!text.empty()) {
    const ssize_t count = write(descriptor, text.data(), text.size());
    if (count < 0 && errno == EINTR) continue;
    if (count == 0) errno = ENOSPC;
    if (count <= 0) return false;
    text.remove_prefix(static_cast<std::size_t>(count));
  }
  return true;
}

namespace {

std::expected<std::string, std::string> read_to_end(int descriptor, const std::string& path,
                                                    std::size_t bytes_max) {
  std::string text;
  for (;;) {
    constexpr std::size_t chunk = 64 * 1024;
    const std::size_t before = text.size();
    text.resize(before + chunk);
    const ssize_t count = read(descriptor, text.data() + before, chunk);
    const int error = errno;
    text.resize(before + static_cast<std::size_t>(count > 0 ? count : 0));
    if (count == 0) return text;
    if (count < 0 && error != EINTR) return file_failure("read", path, error);
    if (text.size() > bytes_max) return file_failure("read", path, EFBIG);
  }
}

// With an ACL, the group bits of a mode are its mask, and not the access of the owning group.
// Returns false if `from` has an ACL that could not be copied.
bool copy_acl(const std::string& from, int descriptor) {
  constexpr const char* name = "system.posix_acl_access";
  std::array<char, 8192> acl;
  const ssize_t size = getxattr(from.c_str(), name, acl.data(), acl.size());
  // The new file may have inherited the default ACL of its directory.
  if (size < 0 && errno == ENODATA) return fremovexattr(descriptor, name) == 0 || errno == ENODATA;
  if (size < 0) return errno != ERANGE;
  return fsetxattr(descriptor, name, acl.data(), static_cast<std::size_t>(size), 0) == 0;
}

}  // namespace

std::expected<std::string, std::string> read_text_file(const std::string& path,
                                                       std::size_t bytes_max) {
  const File file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file.open()) return file_failure("open", path, errno);
  return read_to_end(file.descriptor(), path, bytes_max);
}

std::expected<std::string, std::string> read_standard_input() {
  return read_to_end(STDIN_FILENO, "standard input", text_file_bytes_max);
}

std::expected<void, std::string> write_text_file(const std::string& path, std::string_view text,
                                                 unsigned mode) {
  const std::string target = resolve_symlinks(path);
  if (is_special_file(target)) return std::unexpected(path + " is not a regular file");
  const std::string temporary = hidden_beside(target, ".new");
  const auto written = [&](const File& file) {
    return write_whole(file.descriptor(), text) &&
           ftruncate(file.descriptor(), static_cast<off_t>(text.size())) == 0 &&
           fsync(file.descriptor()) == 0;
  };
  int error = 0;
  {
    const File file = create_replacement(temporary, target, mode);
    if (file.open() && written(file) && rename(temporary.c_str(), target.c_str()) == 0) {
      sync_directory_of(target);
      return {};
    }
    error = errno;
    if (file.open()) unlink(temporary.c_str());
    if (!file.open() && !requires_in_place_write(error)) return file_failure("open", path, error);
  }
  if (!requires_in_place_write(error)) return file_failure("write", path, error);
  const File file(open(target.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  if (error = errno; !file.open()) {
    if (read_text_file(target) == text) return {};
    return file_failure("open", path, error);
  }
  if (!written(file)) return file_failure("write", path, errno);
  return {};
}

std::string hidden_beside(const std::string& path, std::string_view ending) {
  const std::size_t name = path.rfind('/') + 1;
  return path.substr(0, name) + "." + path.substr(name) + std::string(ending);
}

File create_replacement(const std::string& temporary, const std::string& target, unsigned mode) {
  // A crash may have left the file behind, and another user may have made it a link.
  if (unlink(temporary.c_str()) != 0 && errno != ENOENT) return {};
  File file(open(temporary.c_str(), O_RDWR | O_APPEND | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (!file.open()) return file;
  if (struct stat old{}; stat(target.c_str(), &old) == 0) {
    const bool same_group = fchown(file.descriptor(), old.st_uid, old.st_gid) == 0 ||
                            fchown(file.descriptor(), static_cast<uid_t>(-1), old.st_gid) == 0;
    const bool hides_secret = (mode & S_IRWXO) == 0 && (old.st_mode & S_IRWXO) != 0;
    if (hides_secret) old.st_mode = mode;
    // Another group gains no access.
    const bool same_access = same_group && (hides_secret || copy_acl(target, file.descriptor()));
    mode = same_access ? old.st_mode & 07777 : (old.st_mode & 0707) | (old.st_mode & 7) << 3;
  }
  fchmod(file.descriptor(), mode);
  return file;
}

void sync_directory_of(const std::string& path) {
  const std::size_t slash = path.rfind('/');
  const std::string directory = slash == std::string::npos ? "." : path.substr(0, slash + 1);
  const File file(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (file.open()) fsync(file.descriptor());
}

std::string resolve_symlinks(const std::string& path) {
  constexpr int links_max = 40;  // the kernel's limit
  std::filesystem::path at = path;
  for (int links = 0; links < links_max; ++links) {
    std::error_code error;
    if (const auto real = std::filesystem::canonical(at, error); !error) return real;
    // The link's target may not exist yet.
    const std::filesystem::path next = std::filesystem::read_symlink(at, error);
    if (error) break;
    at = at.parent_path() / next;
  }
  return at;
}

bool is_special_file(const std::string& path) {
  std::error_code error;
  return std::filesystem::is_other(path, error);
}

bool requires_in_place_write(int error) {
  return error == EACCES || error == EPERM || error == EROFS || error == EBUSY || error == EXDEV;
}

int overwrite_file(const std::string& path, int source) {
  const File file(open(path.c_str(), O_WRONLY | O_CLOEXEC));
  if (!file.open()) return errno;
  off_t at = 0;
  for (std::array<char, 65'536> chunk;;) {
    const ssize_t count = pread(source, chunk.data(), chunk.size(), at);
    if (count < 0) return errno;
    if (count == 0) break;
    if (!write_whole(file.descriptor(), {chunk.data(), static_cast<std::size_t>(count)})) {
      return errno;
    }
    at += count;
  }
  return ftruncate(file.descriptor(), at) == 0 && fsync(file.descriptor()) == 0 ? 0 : errno;
}

std::expected<ResultFile, std::string> ResultFile::open(const std::string& path) {
  File file(::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0666));
  if (!file.open()) return file_failure("open", path, errno);
  return ResultFile(path, std::move(file));
}

std::expected<void, std::string> ResultFile::write(std::string_view text) {
  // Pipes and devices cannot be truncated.
  const bool emptied = ftruncate(file_.descriptor(), 0) == 0 || errno == EINVAL;
  if (!emptied || !write_whole(file_.descriptor(), text))
    return file_failure("write", path_, errno);
  return {};
}

bool file_exists(const std::string& path) {
  struct stat status {};
  return stat(path.c_str(), &status) == 0;
}

}  // namespace starling::io
