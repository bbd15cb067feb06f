# An application that uses starling as a subproject. scripts/portability copies it and builds it with each toolchain.
project('portability', ['c', 'cpp'])

starling = subproject('starling')
foreach name : ['starling', 'starling-static']
  test(name, executable('smoke-' + name, 'smoke.c', dependencies: dependency(name), link_language: 'cpp'), timeout: 300)
endforeach
test('headers', executable('headers', 'headers.cc', dependencies: dependency('starling-static'), cpp_args: '-std=c++23'),
  timeout: 300)

program = starling.get_variable('starling_program', disabler())
test('lab', program, args: ['lab', '-members=50', '-runs=2'], timeout: 300)
