# The C members of conformance.py.
executable('library_member', files('library_member.c'), dependencies: capi, include_directories: root)
